package active

import (
	"fmt"
	"io"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// Leader describes the node that writes the metadata log in one epoch.
type Leader struct {
	Controller    *controller.Controller
	Epoch, NodeID int32
	DirectoryID   func() kafka.UUID // current id of the log directory that holds the metadata log
	Incarnation   kafka.UUID        // incarnation id of this process
	Endpoints     []metadata.Endpoint
	Clock         func() time.Time
	Random        io.Reader
}

// Writer is the write path of the metadata log, for a cluster and for a single node. It evaluates a command, encodes
// its records, and then replays, commits and publishes each batch. It is not safe for concurrent use.
type Writer struct {
	Leader
	Replay     *metalog.Replay // at the end of the log, all of which is committed
	SingleNode bool            // no other controller can join, so their registrations are ignored

	Commit  func(record.Batch) error // appends a batch, and returns nil once it is committed
	Publish func(*metadata.Delta)    // receives the changes of each committed batch
	Space   func() DiskSpace
	Peers   func() []Peer // the other voters whose status is current

	avoidedLeaders []int32 // see controller.State.AvoidedLeaders
}

// Activate aborts an open transaction, writes the bootstrap records of a new cluster, and registers this controller.
func (w *Writer) Activate(bootstrap []metadata.Record) error {
	_, err := w.Execute(controller.Activate{Bootstrap: bootstrap, TransactionOpen: w.Replay.InTransaction()})
	if err != nil || w.isRegistered() || !metadata.SupportsControllerRegistration(w.Replay.Image().MetadataVersion()) {
		return err
	}
	_, err = w.Execute(controller.RegisterController{ControllerID: w.NodeID, IncarnationID: w.Incarnation,
		Endpoints: w.Endpoints, Features: metadata.SupportedFeatures()})
	return err
}

// isRegistered reports whether this process is registered as a controller in the metadata.
func (w *Writer) isRegistered() bool {
	registered := w.Replay.Image().Controller(w.NodeID)
	return registered != nil && registered.IncarnationID == w.Incarnation
}

// Execute evaluates a command and commits the resulting records.
//
// It returns a *[controller.Error] if the command is rejected. It may also fail with commitlog.ErrDiskFull, a replay
// error, or an error from Commit.
func (w *Writer) Execute(cmd controller.Command) (any, error) {
	input := controller.State{Image: w.Replay.Image(), NextOffset: w.Replay.Next(), Random: w.Random,
		KRaftVersion: w.Replay.Voters().KRaftVersion, AvoidedLeaders: w.avoidedLeaders}
	if !w.SingleNode {
		input.Voters = w.Replay.Voters().IDs()
	}
	var voters []record.VoterInfo
	if _, features := cmd.(controller.UpdateFeatures); features && input.KRaftVersion == 0 {
		voters, input.UnknownVoters = w.staticVoters(w.Replay.Voters(), w.Peers())
	}
	d, err := w.Controller.Decide(input, cmd)
	switch {
	case err != nil:
		return nil, err
	case len(d.Records) == 0:
		return d.Result, nil
	case d.DryRun:
		_, _, err := metalog.Encode(d, w.Replay.Next(), w.Epoch, w.Clock())
		return d.Result, err
	case !AllowedWhenFull(cmd, w.Space()):
		return nil, errNoSpace
	case d.UpgradeKRaft:
		if err := w.writeVoters(voters, true); err != nil {
			return nil, err
		}
	}
	if err := w.write(d); err != nil {
		return nil, err
	}
	return d.Result, nil
}

// write commits the records of a decision, in as few batches as can hold them.
func (w *Writer) write(d controller.Decision) error {
	for len(d.Records) > 0 {
		batch, n, err := metalog.Encode(d, w.Replay.Next(), w.Epoch, w.Clock())
		if err != nil {
			return err
		}
		if err := w.writeBatch(batch); err != nil {
			return err
		}
		d.Records = d.Records[n:]
	}
	return nil
}

// WriteControl commits a batch of control records.
func (w *Writer) WriteControl(messages ...record.ControlMessage) error {
	batch, err := metalog.EncodeControl(w.Replay.Next(), w.Epoch, w.Clock(), messages...)
	if err != nil {
		return err
	}
	return w.writeBatch(batch)
}

// writeBatch replays a batch before committing it, so that the log never holds a batch that fails to replay at startup.
// After an error, the replay returns to the last published batch.
func (w *Writer) writeBatch(batch record.Batch) error {
	if err := w.Replay.Apply(batch.Header(), batch); err != nil {
		w.Replay = w.Replay.Fork()
		return fmt.Errorf("the records of a change cannot be applied to the metadata: %w", err)
	}
	if err := w.Commit(batch); err != nil {
		w.Replay = w.Replay.Fork()
		return err
	}
	w.Publish(w.Replay.Publish())
	return nil
}
