package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

// SaslAuthenticate (36) arrives here only if no login is in progress. Package sasl answers all others.
//
// v1: life of the session (KIP-368). v2: flexible.

func (a *API) saslAuthenticate(c *call, request *kmsg.SASLAuthenticateRequest) kmsg.Response {
	response := answerTo[*kmsg.SASLAuthenticateResponse](request)
	err := kafka.Refuse(kerr.IllegalSaslState, "SaslAuthenticate request received after successful authentication")
	response.ErrorCode, response.ErrorMessage = a.failed(c, err), errorText(err)
	return response
}
