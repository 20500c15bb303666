package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SaslHandshake (17) arrives here only if no login is due: the listener has no SASL, or the client has logged in.
// Package sasl answers all others.
//
// v1: tokens follow in SaslAuthenticate (KIP-152).

func (a *API) saslHandshake(c *call, request *kmsg.SASLHandshakeRequest) kmsg.Response {
	response := answerTo[*kmsg.SASLHandshakeResponse](request)
	response.ErrorCode = a.failed(c, kerr.IllegalSaslState)
	return response
}
