package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslAuthenticate (36) always answers with an error, because no login is ever in progress.
//
// v1: life of the session (KIP-368). v2: flexible.

func (a *API) saslAuthenticate(c *call, request *kmsg.SASLAuthenticateRequest) kmsg.Response {
	response := answerTo[*kmsg.SASLAuthenticateResponse](request)
	err := wireError(kerr.IllegalSaslState, "SaslAuthenticate request received after successful authentication")
	response.ErrorCode, response.ErrorMessage = a.failed(c, err), errorText(err)
	return response
}
