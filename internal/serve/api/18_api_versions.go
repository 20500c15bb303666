package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// ApiVersions (18).
//
// v1: throttle time. v3: flexible, client software name and version (KIP-511), features (KIP-584). v4: features with
// minimum 0. Package server responds to an unknown version, in the v0 format.

func (a *API) apiVersions(c *call, request *kmsg.ApiVersionsRequest) kmsg.Response {
	response := a.table.ApiVersions(request.Version, a.Features())
	response.ApiKeys = a.limitToController(response.ApiKeys)
	for i, k := range response.ApiKeys {
		if a.servesDroppedVersion(k.ApiKey, 0) {
			response.ApiKeys[i].MinVersion = 0
		}
	}
	if request.Version < 3 {
		return response
	}
	if !protocol.ValidSoftware(request.ClientSoftwareName) || !protocol.ValidSoftware(request.ClientSoftwareVersion) {
		a.reportError(c, kerr.InvalidRequest) // counts the error
		return protocol.InvalidApiVersions(request.Version)
	}
	key, isTool := toolAPIs[request.ClientSoftwareName]
	if h, ok := a.handlers[key]; ok && isTool {
		response.ApiKeys = append(response.ApiKeys,
			kmsg.ApiVersionsResponseApiKey{ApiKey: h.Key, MinVersion: h.Min, MaxVersion: h.Max})
	}
	return response
}

// toolAPIs holds the APIs that are advertised only to one of Tidemark's tools, by its client software name.
var toolAPIs = map[string]int16{
	protocol.SearchSoftware:     protocol.KeyFindRanges,
	protocol.AcceptLossSoftware: protocol.KeyAcceptLoss,
}
