package api

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// DescribeConfigs (32).
//
// v0: Kafka 3.9 never sets "is default". v1: synonyms and sources (KIP-226). v3: types and documentation (KIP-569).
// v4: flexible. Groups are described since KIP-848, client metrics since KIP-714.

func (a *API) describeConfigs(c *call, request *kmsg.DescribeConfigsRequest) kmsg.Response {
	response := newResponse[*kmsg.DescribeConfigsResponse](request)
	for _, r := range request.Resources {
		if !describable(r.ResourceType) {
			return a.rejectDescription(c, request, kerr.InvalidRequest)
		}
	}
	if a.countUnconfigured(request) > maxUnconfigured {
		return a.rejectDescription(c, request, errUnconfigured)
	}
	seen := seenNames[metadata.ConfigResource]{}
	response.Resources = slices.Grow(response.Resources, len(request.Resources))
	for _, r := range request.Resources {
		out := describedResource(r)
		resource := metadata.ConfigResource{Type: metadata.ResourceType(r.ResourceType), Name: r.ResourceName}
		entries, err := a.resourceConfigs(c, resource.Type, resource.Name)
		if err != nil {
			out.ErrorCode = a.reportError(c, err)
			out.ErrorMessage = describeErrorText(err)
			entries = nil
		}
		if len(r.ConfigNames) == 0 {
			out.Configs = slices.Grow(out.Configs, len(entries))
		}
		for _, e := range entries {
			if len(r.ConfigNames) == 0 || slices.Contains(r.ConfigNames, e.Name) {
				out.Configs = append(out.Configs, describedConfig(request, e))
			}
		}
		if seen.seenBefore(canonicalResource(resource)) && !c.chargeRepeat(memoryOf(&out)) {
			return nil
		}
		response.Resources = append(response.Resources, out)
	}
	return response
}

// maxUnconfigured limits how many groups and client metrics subscriptions without stored configs one request may
// describe. They need not exist, so each short name would add a full set of defaults to the response.
const maxUnconfigured = 5000

var errUnconfigured = kafka.Reject(kerr.InvalidRequest, fmt.Sprintf(
	"More than %d groups or subscriptions without configs: split the request.", maxUnconfigured))

func (a *API) countUnconfigured(request *kmsg.DescribeConfigsRequest) (n int) {
	image := a.Metadata.Image()
	for _, r := range request.Resources {
		resource := metadata.ConfigResource{Type: metadata.ResourceType(r.ResourceType), Name: r.ResourceName}
		needNotExist := resource.Type == metadata.ResourceGroup || resource.Type == metadata.ResourceClientMetrics
		if needNotExist && image.Config(resource).Len() == 0 {
			n++
		}
	}
	return n
}

// canonicalResource drops the sign and the leading zeros of a node's id, so that "1", "01" and "+1" count as
// duplicates.
func canonicalResource(r metadata.ConfigResource) metadata.ConfigResource {
	if r.Type == metadata.ResourceBroker || r.Type == metadata.ResourceBrokerLogger {
		r.Name = strings.TrimLeft(r.Name, "+-0")
	}
	return r
}

func describable(kind kmsg.ConfigResourceType) bool {
	switch metadata.ResourceType(kind) {
	case metadata.ResourceTopic, metadata.ResourceBroker, metadata.ResourceBrokerLogger, metadata.ResourceClientMetrics,
		metadata.ResourceGroup:
		return true
	}
	return false
}

// describedResource returns the initial response for a resource. Without an error, the message is empty rather than
// null.
func describedResource(r kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResource {
	out := kmsg.NewDescribeConfigsResponseResource()
	out.ResourceType, out.ResourceName, out.ErrorMessage = r.ResourceType, r.ResourceName, kmsg.StringPtr("")
	return out
}

func (a *API) rejectDescription(c *call, request *kmsg.DescribeConfigsRequest, err error) kmsg.Response {
	response := newResponse[*kmsg.DescribeConfigsResponse](request)
	for _, r := range request.Resources {
		out := describedResource(r)
		out.ErrorCode, out.ErrorMessage = a.reportError(c, err), errorText(err)
		response.Resources = append(response.Resources, out)
	}
	return response
}

// describeErrorText is like errorText, but an unknown topic gets an empty message.
func describeErrorText(err error) *string {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return kmsg.StringPtr("")
	}
	return errorText(err)
}

// resourceConfigs returns the effective configs of a resource.
func (a *API) resourceConfigs(c *call, kind metadata.ResourceType, name string) ([]config.Entry, error) {
	resource := metadata.ConfigResource{Type: kind, Name: name}
	if err := a.checkConfigAccess(c, auth.DescribeConfigs, resource); err != nil {
		return nil, err
	}
	// A controller describes its own configs and loggers even without metadata, so operators can debug a leaderless
	// quorum.
	ofNode := kind == metadata.ResourceBrokerLogger || kind == metadata.ResourceBroker && name != ""
	if err := a.checkLoaded(); err != nil && !ofNode {
		return nil, err
	}
	stored := a.Metadata.Image().Config(resource).Map()
	switch kind {
	case metadata.ResourceTopic:
		return a.topicConfigs(name, stored)
	case metadata.ResourceBroker:
		if name == "" {
			return a.Node().DescribeClusterDefault(), nil
		}
		const unexpected = "Unexpected broker id, expected %d or empty string, but received %s"
		if err := a.checkOwnID(name, "Broker", unexpected); err != nil {
			return nil, err
		}
		return a.Node().DescribeBroker(), nil
	case metadata.ResourceGroup:
		if name == "" {
			return nil, kafka.Reject(kerr.InvalidRequest, "Group name must not be empty")
		}
		return a.Node().DescribeGroup(stored)
	case metadata.ResourceClientMetrics:
		if name == "" {
			return nil, kafka.Reject(kerr.InvalidRequest, "Client metrics subscription name must not be empty")
		}
		return config.DescribeClientMetrics(stored)
	case metadata.ResourceBrokerLogger:
		return a.describeLoggers(name)
	}
	return nil, kafka.Reject(kerr.InvalidRequest, fmt.Sprintf("Unsupported resource type: %d", kind))
}

func (a *API) topicConfigs(name string, stored map[string]string) ([]config.Entry, error) {
	if err := config.CheckTopicName(name); err != nil {
		return nil, err
	}
	if a.Metadata.Image().Topic(name) == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	entries, err := a.Node().DescribeTopic(stored)
	for i := range entries {
		entries[i].ReadOnly = entries[i].ReadOnly || a.ReadOnly
	}
	return entries, err
}

// checkOwnID rejects a name that is not this node's id, because a node knows only its own static configs. noun is
// "Broker" or "Node", as in Kafka's message. mismatchFormat takes this node's id and the name.
func (a *API) checkOwnID(name, noun, mismatchFormat string) error {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return kafka.Reject(kerr.InvalidRequest, noun+" id must be an integer, but it is: "+name)
	case int32(id) != a.NodeID:
		return kafka.Reject(kerr.InvalidRequest, fmt.Sprintf(mismatchFormat, a.NodeID, name))
	}
	return nil
}

func describedConfig(request *kmsg.DescribeConfigsRequest, e config.Entry) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.Value, out.ReadOnly, out.IsSensitive = e.Name, e.Value, e.ReadOnly, e.Sensitive
	out.Source = kmsg.ConfigSource(e.Source)
	if request.IncludeSynonyms {
		for _, s := range e.Synonyms {
			synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			synonym.Name, synonym.Value, synonym.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			out.ConfigSynonyms = append(out.ConfigSynonyms, synonym)
		}
	}
	out.ConfigType = kmsg.ConfigType(e.Type)
	// As in Kafka, a logger's documentation is empty rather than null, even if none was requested.
	if request.IncludeDocumentation && e.Doc != "" || e.Source == config.SourceBrokerLogger {
		out.Documentation = new(e.Doc)
	}
	return out
}
