package quorum

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka/metadata"
)

// registerInterval is the time between checks that this controller is registered.
const registerInterval = time.Second

// keepRegistered registers this controller with the active one, and asks to become a voter if auto-join is enabled. The
// active controller registers itself.
func (c *Controller) keepRegistered() error {
	if err := c.CaughtUp(c.life); err != nil {
		return err
	}
	for failing := false; ; {
		err := c.register(c.life)
		if err == nil {
			err = c.join(c.life)
		}
		if err != nil && !failing && c.life.Err() == nil {
			c.o.Logger.Warn("the active controller has not accepted this controller; retrying", "error", err)
		}
		failing = err != nil
		if !await.Sleep(c.life, registerInterval) {
			return c.life.Err()
		}
	}
}

// register sends this controller's registration to the active controller, if it is needed and there is one.
func (c *Controller) register(ctx context.Context) error {
	image := c.Image()
	leader := c.leadership.Get().leader
	known := image.Controller(c.o.NodeID)
	registered := known != nil && known.IncarnationID == c.options.Incarnation
	otherLeads := leader >= 0 && leader != c.o.NodeID
	if registered || !otherLeads || !metadata.SupportsControllerRegistration(image.MetadataVersion()) {
		return nil
	}
	req := &kmsg.ControllerRegistrationRequest{ControllerID: c.o.NodeID, IncarnationID: c.options.Incarnation}
	for _, e := range c.o.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{Name: e.Name, Host: e.Host,
			Port: e.Port, SecurityProtocol: e.SecurityProtocol})
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name,
			MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	_, err := send(ctx, c.Observer, commandChannel, req,
		func(r *kmsg.ControllerRegistrationResponse) int16 { return r.ErrorCode })
	return err
}

// join asks the leader to add this node as a voter, if auto-join is enabled. It never asks a Java leader, which would
// then rely on acknowledgements that this node does not send.
func (c *Controller) join(ctx context.Context) error {
	p := c.currentParticipation()
	leader := c.transport.Contact(c.leadership.Get().leader)
	readyToJoin := c.options.AutoJoin && !c.resigned.Load() && p.voterState == NotAVoter && p.hasVote
	if !readyToJoin || c.KRaftVersion() == 0 || !leader.Responded || leader.Java {
		return nil
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.ClusterID = &c.remote.ClusterID
	req.VoterID = c.o.NodeID
	req.VoterDirectoryID = c.currentDirectoryID()
	req.TimeoutMillis = int32(c.remote.RequestTimeout.Milliseconds())
	for _, e := range c.o.Endpoints {
		req.Listeners = append(req.Listeners, kmsg.AddRaftVoterRequestListener{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	_, err := send(ctx, c.Observer, commandChannel, req, func(r *kmsg.AddRaftVoterResponse) int16 { return r.ErrorCode })
	return err
}
