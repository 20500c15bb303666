package why_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/network"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
	"tidemark/internal/offline/target"
	"tidemark/test/harness/connecttest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

func TestDeletedOffsetsAreQualified(t *testing.T) {
	marker := survey.NewLag(0, 1, 1)
	for _, c := range []struct {
		other          survey.Lag
		severity, says string
	}{
		{marker, why.Note, "2 deleted offsets may have held only transaction markers"},
		{survey.NewLag(0, 5, 5), why.Error, " 6 records were deleted unread"},
		{survey.Lag{Partial: true}, why.Note, "at least 1 deleted offset"},
	} {
		m := newMadeUp(t)
		m.topic("a", ids(1, 2, 3), ids(1, 2, 3))
		m.topic(kafka.TransactionsTopic, ids(1, 2, 3), ids(1, 2, 3))
		g := survey.Group{Lags: []survey.Lag{marker, c.other}}
		for i := range int32(2) {
			g.Offsets = append(g.Offsets, group.Committed{Position: group.Position{Topic: "a", Partition: i}, CommitMs: m.AtMs})
		}
		g.ID = "g"
		m.Image, m.Groups = m.delta.Image(), []survey.Group{g}
		r := why.DiagnoseSurvey(&m.Cluster, why.Question{Group: "g"})
		if len(r.Findings) != 1 || r.Findings[0].Severity != c.severity ||
			strings.Count(fmt.Sprint(r.States, r.Findings), c.says) != 2 {
			t.Errorf("want %+v, got %+v", c, r)
		}
	}
}

// preparePurge returns a function that commits offset 8 of 10, and then deletes the records before offset 6. A report
// that has read the earlier commit first must measure the lag from offset 6.
func (w *fixture) preparePurge() func() {
	w.write(ago(0), 10, 1)
	commit := func(offset int64) {
		w.must(w.admin.CommitAllOffsets(w.Context(), w.group,
			kadm.OffsetsList{{Topic: w.topic, At: offset, LeaderEpoch: -1}}.Offsets()))
	}
	commit(1)
	w.question.Group = w.group
	return sync.OnceFunc(func() {
		commit(8)
		w.deleteBefore(0, 6)
	})
}

func (w *fixture) wantNoLoss(report any, lag string) {
	if text := fmt.Sprint(report); strings.Contains(text, "deleted unread") || !strings.Contains(text, lag) {
		w.Errorf("want %q and no loss, got %s", lag, text)
	}
}

func TestPurgeDuringASurveyIsNoLoss(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		nodes := startCluster(t, nw)
		w := nodes[1]
		w.createOn(w.topic, 1)
		time.AfterFunc(time.Second, w.preparePurge())
		nw.Partition(w.host, nodes[0].host) // the survey's first round now lasts until its timeout
		w.wantNoLoss(w.askBroker(), "lags by 4 records")
	})
}

func TestPurgeWhileReadingFilesIsNoLoss(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(2) // the empty partition is read first
		purge, files := w.preparePurge(), vfs.OS()
		disk := why.Disk{FS: files, Targets: must.Value(target.Resolve(files, []string{w.dir})), LogDirs: []string{w.dir},
			Settings: must.Value(target.NewSettings(files, w.config, nil)), Now: time.Now(),
			Progress: func(int64) { purge() }}
		w.wantNoLoss(must.Value(why.DiagnoseDirs(t.Context(), disk, w.question)), "lags by 4 records")
	})
}

func TestPurgeBetweenClientRequestsIsNoLoss(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		hooked := hookedNetwork{w.network, w.preparePurge()}
		w.wantNoLoss(connecttest.Why(t, hooked, nil, w.address).Output, "lags by 2 records")
	})
}

type hookedNetwork struct {
	network.Network
	beforeListOffsets func()
}

func (n hookedNetwork) DialContext(ctx context.Context, kind, address string) (net.Conn, error) {
	conn, err := n.Network.DialContext(ctx, kind, address)
	return hookedConn{conn, n.beforeListOffsets}, err
}

type hookedConn struct {
	net.Conn
	beforeListOffsets func()
}

func (c hookedConn) Write(request []byte) (int, error) {
	if len(request) >= 6 && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.ListOffsets {
		c.beforeListOffsets()
	}
	return c.Conn.Write(request)
}
