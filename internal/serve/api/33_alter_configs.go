package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka/metadata"
)

// AlterConfigs (33).
//
// v1: throttling. v2: flexible. The given configs replace all of a resource's configs (KIP-133). Modern clients use
// IncrementalAlterConfigs instead.

func (a *API) alterConfigs(c *call, request *kmsg.AlterConfigsRequest) kmsg.Response {
	all := make([]configAlteration, len(request.Resources))
	for i, r := range request.Resources {
		all[i].resource = metadata.ConfigResource{Type: metadata.ResourceType(r.ResourceType), Name: r.ResourceName}
		for _, entry := range r.Configs {
			all[i].ops = append(all[i].ops, controller.ConfigOp{Key: entry.Name, Op: controller.OpSet, Value: entry.Value})
		}
	}
	a.checkAlterations(c, all, true, request.ValidateOnly)
	alter := controller.AlterConfigs{ValidateOnly: request.ValidateOnly, Direct: a.bypassesBrokers(c)}
	for _, x := range acceptedAlterations(all) {
		replace := controller.ReplaceConfigs{Resource: x.resource}
		for _, op := range x.ops {
			replace.Configs = append(replace.Configs, controller.ConfigEntry{Key: op.Key, Value: op.Value})
		}
		alter.Resources = append(alter.Resources, replace)
	}
	if len(alter.Resources) > 0 {
		a.submitAlterations(c, request, alter, all, request.ValidateOnly)
	}
	response := newResponse[*kmsg.AlterConfigsResponse](request)
	for _, x := range all {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = kmsg.ConfigResourceType(x.resource.Type), x.resource.Name
		if x.err != nil {
			out.ErrorCode, out.ErrorMessage = a.reportError(c, x.err), errorText(x.err)
		}
		response.Resources = append(response.Resources, out)
	}
	return response
}
