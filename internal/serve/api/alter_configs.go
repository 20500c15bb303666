package api

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// configAlteration is the change of one resource's configs, and its result.
type configAlteration struct {
	resource  metadata.ConfigResource
	ops       []controller.ConfigOp
	err       error // nil while no check has failed
	done      bool  // applied locally, without the controller
	submitted bool  // sent to the controller
}

// acceptedAlterations returns the alterations that go to the controller, in order.
func acceptedAlterations(all []configAlteration) []configAlteration {
	return onlyAccepted(all, all)
}

// bypassesBrokers reports whether a client has sent its request to a controller listener.
func (a *API) bypassesBrokers(c *call) bool { return a.onController() && !c.forwarded }

// submitAlterations sends the accepted alterations to the controller, and audits the changes.
func (a *API) submitAlterations(c *call, request kmsg.Request, cmd controller.Command, all []configAlteration,
	validateOnly bool) {
	t := a.auditorOf(c)
	result, err := a.decideAlterations(c, t, request, cmd, all)
	takeOutcomes(all, result, err)
	_, replaceAll := request.(*kmsg.AlterConfigsRequest)
	for _, x := range all {
		if x.submitted && !validateOnly {
			t.ChangedConfigs(code(x.err), x.resource, x.ops, replaceAll)
		}
	}
	a.warnOfClientMetrics(c, all, validateOnly)
}

// takeOutcomes copies the controller's results to the accepted alterations, in order. If err is set, they all fail.
func takeOutcomes(all []configAlteration, result controller.AlterConfigsResult, err error) {
	next := 0
	for i := range all {
		all[i].submitted = all[i].err == nil && !all[i].done
		switch {
		case !all[i].submitted:
		case err != nil:
			all[i].err = err
		default:
			if rejected := result.Resources[next].Err; rejected != nil {
				all[i].err = rejected
			}
			next++
		}
	}
}

// warnOfClientMetrics logs that subscriptions of client metrics have no effect yet.
func (a *API) warnOfClientMetrics(c *call, all []configAlteration, validateOnly bool) {
	for _, x := range all {
		if x.err == nil && !c.relayed && x.resource.Type == metadata.ResourceClientMetrics && !validateOnly {
			a.Logger.Warn("a client metrics subscription was stored but has no effect: collecting client metrics is "+
				"not supported", "name", x.resource.Name)
		}
	}
}

// checkAlterations runs the broker's checks before changes go to the controller. Changes to loggers are applied here.
// If replaceAll is set, the new configs replace all configs of the resource.
//
// Kafka's equivalent is ConfigAdminManager.preprocess.
func (a *API) checkAlterations(c *call, all []configAlteration, replaceAll, validateOnly bool) {
	times := map[metadata.ConfigResource]int{}
	for _, x := range all {
		times[x.resource]++
	}
	for i := range all {
		x := &all[i]
		if times[x.resource] > 1 {
			x.err = kafka.Reject(kerr.InvalidRequest, "Each resource must appear at most once.")
			continue
		}
		switch x.err = controller.CheckConfigOps(x.ops); {
		case x.err != nil:
		case x.resource.Type == metadata.ResourceBrokerLogger && !replaceAll:
			x.err = a.alterLoggers(c, x, validateOnly)
			x.done = true
		default:
			x.err = a.checkAlteration(c, x, replaceAll)
		}
	}
}

// checkAlteration checks that the caller is authorized and that a running broker can apply the new values.
func (a *API) checkAlteration(c *call, x *configAlteration, replaceAll bool) error {
	switch x.resource.Type {
	case metadata.ResourceBroker:
		// Validating a node's dynamic configs requires its static ones. A controller therefore skips the validation for
		// another node, which has done it before forwarding the request.
		if !a.onController() || a.Node().CheckBrokerName(x.resource.Name) == nil {
			return a.checkBrokerAlteration(c, x, replaceAll)
		}
	case metadata.ResourceTopic, metadata.ResourceGroup, metadata.ResourceClientMetrics:
	default:
		return kafka.Reject(kerr.InvalidRequest, fmt.Sprintf("Unknown resource type %d", x.resource.Type))
	}
	if err := a.checkConfigAccess(c, auth.AlterConfigs, x.resource); err != nil {
		return err
	}
	for _, op := range x.ops {
		if op.Op < controller.OpSet || op.Op > controller.OpSubtract {
			return kerr.UnknownServerError // Kafka's controller throws on an unknown operation
		}
	}
	if x.resource.Type == metadata.ResourceBroker && a.bypassesBrokers(c) {
		return a.checkUnseenByBroker(x)
	}
	return nil
}

// checkUnseenByBroker checks a change of another node's configs, which that node has had no chance to reject.
func (a *API) checkUnseenByBroker(x *configAlteration) error {
	image := a.Metadata.Image()
	var listeners []config.Listener
	if id, err := strconv.ParseInt(x.resource.Name, 10, 32); err == nil && image.Broker(int32(id)) != nil {
		listeners = config.RegisteredListeners(image.Broker(int32(id)).Endpoints)
	}
	values := map[string]string{}
	for _, op := range x.ops {
		if op.Op == controller.OpDelete || op.Value == nil {
			continue
		}
		if err := config.CheckClientAuth(op.Key, *op.Value, listeners); err != nil {
			return kafka.Reject(kerr.InvalidRequest, err.Error())
		}
		values[op.Key] = *op.Value
	}
	return config.CheckNoRestart(values, image.Config(x.resource).Map())
}

func (a *API) checkBrokerAlteration(c *call, x *configAlteration, replaceAll bool) error {
	// Authorization comes first, because validation opens files and its errors reveal current settings.
	if !a.allowed(c, auth.AlterConfigs, auth.Cluster) {
		if a.onController() { // in Kafka, only a controller's denial has a message
			return kerr.ClusterAuthorizationFailed
		}
		return withoutText(kerr.ClusterAuthorizationFailed)
	}
	if err := a.Node().CheckBrokerName(x.resource.Name); err != nil {
		return err
	}
	perBroker := x.resource.Name != ""
	if replaceAll {
		values := map[string]string{}
		for _, op := range x.ops {
			values[op.Key] = *op.Value
		}
		return a.Node().CheckBrokerConfigs(perBroker, values)
	}
	changes := make([]config.Change, len(x.ops))
	for i, op := range x.ops {
		changes[i] = config.Change{Name: op.Key, Op: config.Op(op.Op)}
		if op.Value != nil {
			changes[i].Value = *op.Value
		}
	}
	return a.Node().CheckBrokerChanges(perBroker, a.Metadata.Image().Config(x.resource).Map(), changes)
}
