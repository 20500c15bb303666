package quorum

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

const testSession = 9 * time.Second

// office is a Leader with a clock that the test moves.
type office struct {
	*Leader
	t       *testing.T
	clock   *clock
	stopped error
}

func newOffice(t *testing.T, fsys vfs.FS) *office {
	o := &office{t: t, clock: newClock()}
	options := testOptions(fsys, o.clock)
	options.Shared = true
	o.Leader = Lead(mustOpen(t, options), testSession, func(err error) { o.stopped = err })
	t.Cleanup(func() { _ = o.Close() }) // some tests break the disk
	return o
}

func incarnationOf(id int32, incarnation byte) controller.RegisterBroker {
	return controller.RegisterBroker{Registration: controller.Registration{BrokerID: id, ClusterID: clusterID,
		IncarnationID: kafka.UUID{incarnation}, Features: controller.SupportedFeatures(), LogDirs: []kafka.UUID{{byte(id)}}}}
}

func (o *office) enrol(id int32, incarnation byte) error {
	_, err := o.Submit(o.t.Context(), incarnationOf(id, incarnation), auth.Anonymous)
	return err
}

// pass lets some seconds go by, in which some brokers send heartbeats.
func (o *office) pass(seconds int, alive ...int32) {
	for range seconds {
		o.clock.now = o.clock.now.Add(time.Second)
		err := o.ExpireSessions(o.t.Context())
		for _, id := range alive {
			_, failed := o.Submit(o.t.Context(), controller.BrokerHeartbeat{BrokerID: id,
				BrokerEpoch: o.Image().Broker(id).Epoch, CurrentOffset: o.EndOffset()}, auth.Anonymous)
			err = errors.Join(err, failed)
		}
		if err != nil {
			o.t.Fatal(err)
		}
	}
}

func (o *office) fetch(offset int64, lastEpoch int32) (Fetched, error) {
	return o.Fetch(o.t.Context(), Fetch{ReplicaID: 2, DirectoryID: kafka.UUID{2}, LeaderEpoch: o.epoch, Offset: offset,
		LastEpoch: lastEpoch, MaxBytes: 1 << 20})
}

func TestSessions(t *testing.T) {
	disk := vfs.NewMem()
	o := newOffice(t, disk)
	expect := func(when string, fenced2, fenced3 bool) {
		if a, b := o.Image().Broker(2).Fenced, o.Image().Broker(3).Fenced; a != fenced2 || b != fenced3 {
			t.Fatalf("%s: fenced: %v and %v", when, a, b)
		}
	}
	if err := errors.Join(o.enrol(2, 1), o.enrol(3, 1)); err != nil {
		t.Fatal(err)
	}
	o.pass(1, 2, 3)
	o.clock.now = o.clock.now.Add(time.Hour)
	o.pass(1)
	expect("after the controller stood still", false, false)
	o.pass(9, 2)
	if err := o.enrol(3, 2); !errors.Is(err, controller.ErrDuplicateBrokerRegistration) {
		t.Fatalf("a second process during the session: %v", err)
	}
	o.pass(1, 2)
	expect("after the session", false, true)
	if err := errors.Join(o.enrol(3, 2), o.Close()); err != nil {
		t.Fatal(err)
	}
	o = newOffice(t, disk)
	o.pass(9)
	expect("one session after a restart", false, true)
	o.pass(1)
	expect("later", true, true)
}

func TestOnlyACleanStopAfterTheReleaseSparesTheWait(t *testing.T) {
	for _, c := range []struct{ released, clean bool }{{true, true}, {true, false}, {false, true}} {
		o := newOffice(t, vfs.NewMem())
		must(t, o.enrol(2, 1))
		o.pass(1, 2)
		epoch := o.Image().Broker(2).Epoch
		_, err := o.Submit(t.Context(), controller.BrokerHeartbeat{BrokerID: 2, BrokerEpoch: epoch,
			CurrentOffset: o.EndOffset(), WantShutdown: c.released, WantFence: true}, auth.Anonymous)
		must(t, err)
		next := incarnationOf(2, 2)
		if c.clean {
			next.PreviousEpoch = epoch
		}
		_, err = o.Submit(t.Context(), next, auth.Anonymous)
		if !c.released || !c.clean {
			wantError(t, err, controller.ErrDuplicateBrokerRegistration)
			continue
		}
		must(t, err)
		o.pass(1, 2)
		next.IncarnationID[0]++ // a copy of the stopped broker's directory
		_, err = o.Submit(t.Context(), next, auth.Anonymous)
		wantError(t, err, controller.ErrDuplicateBrokerRegistration)
		if o.pass(20, 2); o.Image().Broker(2).Fenced {
			t.Error("the end of the old session has fenced the new process")
		}
	}
}

// TestOnlySyncedRecordsAreSent uses a command that a single node would keep in memory on a full disk.
func TestOnlySyncedRecordsAreSent(t *testing.T) {
	for _, failing := range []faultfs.Op{faultfs.WriteAt, faultfs.Sync} {
		for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
			broken := false
			o := newOffice(t, faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
				if broken && op == failing {
					return &fs.PathError{Op: string(op), Path: name, Err: cause}
				}
				return nil
			})))
			before, _ := o.fetch(0, 0)
			broken = true
			refused := o.enrol(2, 1)
			after, err := o.fetch(0, 0)
			if refused == nil || o.Image().Broker(2) != nil || err == nil && !bytes.Equal(before.Batches, after.Batches) {
				t.Errorf("%v, %v: the change is visible (%v)", failing, cause, refused)
			}
			if broken = false; (o.enrol(2, 1) == nil) != (o.stopped == nil) {
				t.Errorf("%v, %v: the controller must either go on or stop: %v", failing, cause, o.stopped)
			}
		}
	}
}

func TestBrokerWithLaterMetadata(t *testing.T) {
	for name, c := range map[string]struct {
		offset int64
		epoch  int32
	}{"longer log": {1000, 1}, "later epoch": {3, 2}, "same epoch of another run": {3, 1}} {
		o := newOffice(t, vfs.NewMem())
		_, err := o.fetch(c.offset, c.epoch)
		if !errors.Is(err, ErrLostRecords) || o.stopped == nil || !IsFailure(o.enrol(2, 1)) {
			t.Errorf("%s: %v, stopped: %v", name, err, o.stopped)
		}
	}
	o := newOffice(t, vfs.NewMem())
	_, first := o.fetch(0, 0)
	o.pass(10)
	if _, err := o.fetch(1000, 1); first != nil || !errors.Is(err, ErrLostRecords) || o.stopped != nil {
		t.Errorf("a controller in service: %v, %v, stopped: %v", first, err, o.stopped)
	}
}

// In the next epoch, the broker's log would look like a prefix of the controller's.
func TestRestartDoesNotHideLostRecords(t *testing.T) {
	o := newOffice(t, vfs.NewMem())
	_, err := o.fetch(3, 1)
	wantError(t, err, ErrLostRecords)
	must(t, o.Close())
	_, err = Open(o.o)
	wantError(t, err, ErrLostRecords)
}

func TestSnapshotDoesNotHideLostRecords(t *testing.T) {
	disk := vfs.NewMem()
	must(t, newOffice(t, disk).Close())
	o := newOffice(t, disk)
	_, _, err := o.Snapshot()
	must(t, err)
	if got, err := o.fetch(3, 1); err != nil || got.Snapshot == nil {
		t.Errorf("a broker that lags gets %+v, %v", got, err)
	}
	_, err = o.fetch(1000, 1)
	wantError(t, err, ErrLostRecords)
}

func TestSnapshotIsSentInPieces(t *testing.T) {
	o := newOffice(t, vfs.NewMem())
	id, _, err := o.Snapshot()
	if got, _ := o.fetch(0, 0); err != nil || got.Snapshot == nil || *got.Snapshot != id {
		t.Fatalf("a new broker gets %+v (%v)", got, err)
	}
	var copied []byte
	for err == nil {
		var piece []byte
		piece, _, err = o.ReadSnapshot(o.epoch, id, int64(len(copied)), 100)
		copied = append(copied, piece...)
	}
	if file, _ := vfs.ReadFile(o.o.FS, filepath.Join(o.log.Dir(), id.FileName())); len(file) == 0 || !bytes.Equal(file, copied) {
		t.Errorf("%d of %d bytes were sent: %v", len(copied), len(file), err)
	}
	if got, err := o.fetch(id.EndOffset, id.Epoch); err != nil || got.Snapshot != nil || got.Diverging != nil {
		t.Errorf("after the snapshot: %+v, %v", got, err)
	}
}
