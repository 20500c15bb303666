package cli

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configResourcesPerRequest limits the size of a response, which has dozens of configs for each resource.
const configResourcesPerRequest = 500

// DescribeConfigsRequests returns the requests for the configs of the named resources. Nil keys select all configs.
func DescribeConfigsRequests(kind kmsg.ConfigResourceType, names, keys []string) []*kmsg.DescribeConfigsRequest {
	var requests []*kmsg.DescribeConfigsRequest
	for chunk := range slices.Chunk(names, configResourcesPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range chunk {
			request.Resources = append(request.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys})
		}
		requests = append(requests, request)
	}
	return requests
}
