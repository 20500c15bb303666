package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/placement"
)

type (
	describedDir = kmsg.DescribeLogDirsResponseDir
	sizes        = map[string]int64 // by topic, each with one partition
)

// disk returns a directory on a volume of 1,000 bytes, so the reserve is 50 bytes.
func disk(path string, free int64, logs sizes) describedDir {
	d := describedDir{Dir: path, TotalBytes: 1000, UsableBytes: free}
	for name, size := range logs {
		topic, future := strings.CutSuffix(name, "-future")
		d.Topics = append(d.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: topic,
			Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: size, IsFuture: future}}})
	}
	return d
}

func copyOf(topic string) move { return move{Topic: topic, From: []int32{1}, To: []int32{1, 2}} }

// twoBrokers has the topics a, b and c on broker 1, and copies some of them to the directories of broker 2.
func twoBrokers(running string, dirs ...describedDir) *snapshot {
	s := &snapshot{view: &view{running: reassignments{}, hosts: map[int32]string{1: "one", 2: "two"},
		partitions: map[partitionID]kmsg.MetadataResponseTopicPartition{}}}
	for i, dirs := range [][]describedDir{{disk("/", 0, sizes{"a": 400, "b": 300, "c": 100})}, dirs} {
		s.brokers = append(s.brokers, &broker{Broker: placement.Broker{ID: int32(i + 1), Alive: true}})
		s.brokers[i].setLogDirs(dirs)
	}
	for id := range s.brokers[0].logs {
		s.partitions[id] = kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
		if strings.Contains(running, id.Topic) {
			s.running[id] = copyOf(id.Topic)
		}
	}
	s.countRunning()
	return s
}

func TestAdmission(t *testing.T) {
	cordoned, failed := disk("/y", 900, nil), disk("/y", 900, nil)
	cordoned.IsCordoned, failed.ErrorCode = true, 56
	for name, tt := range map[string]struct {
		s                 *snapshot
		planned, admitted bool // the move of topic a
		dir               string
	}{
		"just fits":       {twoBrokers("", disk("/x", 450, nil)), true, true, ""},
		"in the reserve":  {twoBrokers("", disk("/x", 449, nil)), false, false, ""},
		"fits in each":    {twoBrokers("", disk("/x", 500, nil), disk("/y", 900, nil)), true, true, ""},
		"fits in one":     {twoBrokers("", disk("/x", 330, nil), disk("/y", 900, nil)), true, true, "/y"},
		"fits in the sum": {twoBrokers("", disk("/x", 330, nil), disk("/y", 400, nil)), false, false, ""},
		"cordoned":        {twoBrokers("", disk("/x", 330, nil), cordoned), false, false, ""},
		"failed":          {twoBrokers("", disk("/x", 330, nil), failed), false, false, ""},
		"no sizes":        {twoBrokers("b", describedDir{TotalBytes: -1, UsableBytes: -1}), true, true, ""},
		"other move":      {twoBrokers("b", disk("/x", 600, sizes{"b": 100})), false, false, ""},
		"nearly copied":   {twoBrokers("b", disk("/x", 500, sizes{"b": 290})), true, true, ""},
		"not created yet": {twoBrokers("b", disk("/x", 600, nil), disk("/y", 700, nil)), false, false, ""},
		"other directory": {twoBrokers("b", disk("/x", 600, sizes{"b": 0}), disk("/y", 500, nil)), true, true, "/y"},
		"shared volume":   {twoBrokers("b", disk("/x", 600, sizes{"b": 100}), disk("/y", 601, nil)), true, false, ""},
		"perhaps shared":  {twoBrokers("b", disk("/x", 600, sizes{"b": 0}), disk("/y", 600, nil)), true, false, ""},
		"future replica": {twoBrokers("", disk("/x", 99, sizes{"z": 300}), disk("/y", 600, sizes{"z-future": 1})),
			false, false, ""},
	} {
		_, err := placement.SetReplicationFactor(tt.s.cluster(), []string{"a"}, 2)
		required, admitted := tt.s.admit(copyOf("a"), placement.RequiredReserve)
		if (err == nil) != tt.planned || admitted != tt.admitted || append(required, destination{})[0].path != tt.dir {
			t.Errorf("%s: the plan's error is %v, and admission returns %v, %v", name, err, required, admitted)
		}
	}
}

func TestAdmittedMovesCountOnTheSameHost(t *testing.T) {
	for host, want := range map[string]bool{"two": false, "three": true} {
		s, third := twoBrokers("", disk("/x", 600, nil)), &broker{Broker: placement.Broker{ID: 3}}
		third.setLogDirs([]describedDir{disk("/y", 600, nil)})
		s.brokers, s.hosts[3] = append(s.brokers, third), host
		var got []bool
		for _, m := range []move{copyOf("a"), copyOf("b"), {Topic: "b", From: []int32{1}, To: []int32{3}}} {
			_, fits := s.admit(m, placement.RequiredReserve)
			got = append(got, fits)
		}
		if !slices.Equal(got, []bool{true, false, want}) {
			t.Errorf("broker 3 on host %s: admitted %v", host, got)
		}
	}
}

func TestCanceledMoveIsNotProgress(t *testing.T) {
	m, running, canceled := copyOf("a"), twoBrokers("a", disk("/x", 600, sizes{"a": 100})), twoBrokers("")
	m.Bytes = 400
	running.partitions[idOf(m)] = kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: m.To, ISR: m.From}
	clear(canceled.brokers[0].logs) // a poll asks only for the logs of running and queued moves
	if before, after := running.lag(m), canceled.lag(m); before != 300 || after != 400 {
		t.Errorf("%d bytes are left before the cancellation and %d after it, want 300 and 400", before, after)
	}
}

func TestShortages(t *testing.T) {
	both, a, c := sizes{"a": 0, "c": 0}, sizes{"a": 0}, sizes{"c": 0}
	silent, tiered := twoBrokers("ac"), twoBrokers("ac", disk("/x", 200, both))
	silent.brokers = silent.brokers[:1]
	tiered.partitions[idOf(copyOf("a"))] = kmsg.MetadataResponseTopicPartition{ISR: []int32{1, 2}}
	tiered.brokers[1].dirs[0].incoming = 0
	tiered.countRunning()
	for name, tt := range map[string]struct {
		s     *snapshot
		speed rate
		want  string // the topics, with whether it is urgent
	}{
		"enough":             {twoBrokers("ac", disk("/x", 550, both)), unlimited, ""},
		"largest first":      {twoBrokers("ac", disk("/x", 200, both)), 1, "a:false"},
		"too fast to wait":   {twoBrokers("ac", disk("/x", 200, both)), 20, "a:true"},
		"unthrottled":        {twoBrokers("ac", disk("/x", 200, both)), unlimited, "a:true"},
		"in the reserve":     {twoBrokers("ac", disk("/x", 40, both)), 1, "a:false c:false"},
		"nearly full":        {twoBrokers("ac", disk("/x", 9, both)), 1, "a:true c:true"},
		"other move":         {twoBrokers("abc", disk("/x", 600, sizes{"a": 0, "b": 0, "c": 0})), 1, "a:true"},
		"other directory":    {twoBrokers("ac", disk("/x", 600, both), disk("/y", 0, nil)), 1, ""},
		"similar disks":      {twoBrokers("ac", disk("/x", 460, a), disk("/y", 460, c)), 1, ""},
		"shared and fast":    {twoBrokers("ac", disk("/x", 460, a), disk("/y", 460, c)), unlimited, "a:true"},
		"failed":             {twoBrokers("ac", disk("/x", 600, a), describedDir{ErrorCode: 56}), 1, "c:false"},
		"no sizes":           {twoBrokers("ac", describedDir{Topics: disk("", 0, both).Topics}), unlimited, ""},
		"no response":        {silent, unlimited, ""},
		"small, but in sync": {tiered, unlimited, ""},
	} {
		var got []string
		for id, found := range tt.s.shortages([]move{copyOf("c"), copyOf("a")}, tt.speed) {
			got = append(got, fmt.Sprint(id.Topic, ":", found.urgent))
		}
		slices.Sort(got)
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %v, want %q", name, got, tt.want)
		}
	}
}

// withNeighbor adds broker 3 on the host of broker 2.
func withNeighbor(s *snapshot, dir describedDir) *snapshot {
	b := &broker{Broker: placement.Broker{ID: 3, Alive: true}}
	b.setLogDirs([]describedDir{dir})
	s.brokers, s.hosts[3] = append(s.brokers, b), s.hosts[2]
	return s
}

var twoCopies = move{Topic: "a", From: []int32{1}, To: []int32{1, 2, 3}}

func TestReplicasOfOneMoveOnOneVolume(t *testing.T) {
	for name, tt := range map[string]struct {
		second, third int64 // free bytes
		stepwise      bool
		want          []int32
	}{
		"both fit":         {850, 850, false, twoCopies.To},
		"one fits":         {849, 849, false, []int32{1, 2}},
		"none fits":        {449, 449, false, nil},
		"separate disks":   {500, 600, false, twoCopies.To},
		"one disk is full": {500, 100, false, nil},
		"canceled before":  {500, 600, true, []int32{1, 2}},
	} {
		e, s := executionOf(twoCopies), withNeighbor(twoBrokers("", disk("/x", tt.second, nil)), disk("/y", tt.third, nil))
		e.stepwise[idOf(twoCopies)] = tt.stepwise
		batch, _ := e.nextBatch(s, []move{twoCopies})
		if !slices.Equal(append(batch, move{})[0].To, tt.want) || e.outdated != (len(tt.want) == 2) {
			t.Errorf("%s: started %v, want %v; another plan follows: %v", name, batch, tt.want, e.outdated)
		}
	}
}

func TestFirstStepKeepsReplicationFactor(t *testing.T) {
	v := &view{live: []int32{1, 3, 4, 5}}
	step := v.firstStep(move{From: []int32{1, 2, 3}, To: []int32{4, 1, 5}, Bytes: 200})
	if !slices.Equal(step.To, []int32{4, 1, 3}) || step.Bytes != 100 {
		t.Errorf("got %+v, want 100 bytes to replace broker 2, which is down", step)
	}
}

func TestSimilarDisksOnlyDelayMoves(t *testing.T) {
	// Other files make up for the difference between the logs.
	s := twoBrokers("", disk("/x", 500, sizes{"z": 300}), disk("/y", 501, nil))
	if _, err := placement.SetReplicationFactor(s.cluster(), []string{"a", "b"}, 2); err != nil {
		t.Error(err)
	}
	e := executionOf(copyOf("a"))
	e.noRoom.since = time.Now().Add(-time.Hour)
	batch, _ := e.nextBatch(twoBrokers("b", disk("/x", 600, sizes{"b": 0}), disk("/y", 600, nil)), e.queue)
	if len(batch) > 0 || len(e.queue) != 1 || len(e.shortages) > 0 {
		t.Errorf("beside someone else's move: started %v, queued %v, shortages %v", batch, e.queue, e.shortages)
	}
}

func TestShortageOnVolumeOfTwoBrokers(t *testing.T) {
	for speed, want := range map[rate]bool{unlimited: true, 20: true, 10: false} {
		s := withNeighbor(twoBrokers("", disk("/x", 500, sizes{"a": 0})), disk("/y", 500, sizes{"a": 0}))
		s.running[idOf(twoCopies)] = twoCopies
		s.countRunning()
		if got := s.shortages([]move{twoCopies}, speed)[idOf(twoCopies)]; got.urgent != want || got.certain {
			t.Errorf("at speed %d: urgent is %v and certain is %v", speed, got.urgent, got.certain)
		}
	}
}

func TestMoveThatCannotBeCanceledKeepsItsSpace(t *testing.T) {
	s := twoBrokers("ac", disk("/x", 460, sizes{"a": 0, "c": 0}))
	s.partitions[idOf(copyOf("a"))] = kmsg.MetadataResponseTopicPartition{ISR: []int32{3}}
	if !s.shortages([]move{twoCopies, copyOf("c")}, unlimited)[idOf(copyOf("c"))].urgent {
		t.Error("the other move continues")
	}
}

func TestDeleteDelay(t *testing.T) {
	for want, c := range map[time.Duration]configs{
		time.Minute: nil,
		time.Second: {deleteDelayKey: {Value: new("1000")}},
		0:           {deleteDelayKey: {Value: new("9223372036854775807")}},
	} {
		if got, err := (&broker{configs: c}).deleteDelay(); got != want || (err != nil) != (want == 0) {
			t.Errorf("got %v and %v, want %v", got, err, want)
		}
	}
}
