package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslAuthenticate (36): no login is going on, whatever was answered before.
//
// v1: life of the session (KIP-368). v2: flexible.

func (a *API) saslAuthenticate(c *call, request *kmsg.SASLAuthenticateRequest) kmsg.Response {
	response := answerTo[*kmsg.SASLAuthenticateResponse](request)
	err := wireError(kerr.IllegalSaslState, "SaslAuthenticate request received after successful authentication")
	response.ErrorCode, response.ErrorMessage = a.failed(c, err), errorText(err)
	return response
}
