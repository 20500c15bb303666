//go:build oracle

package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"
)

type faultKind string

const (
	brokerPause       faultKind = "pause"
	singleKill        faultKind = "kill"
	killsInARow       faultKind = "four kills in a row"
	killBesideStopped faultKind = "kill beside a stopped broker"
	rollingRestart    faultKind = "rolling restart"
	diskStall         faultKind = "disk stall"
)

// mildFault is one entry of the schedule.
type mildFault struct {
	Kind    faultKind
	Brokers []int32
	Length  time.Duration // of a pause or stall, or until a broker is started again
}

func (f mildFault) String() string {
	return fmt.Sprintf("%s, brokers %v, %v", f.Kind, f.Brokers, f.Length)
}

// mildSchedule returns twelve faults for each round. Disk stalls come last, because Tidemark may keep a broker from
// leading after one, and the following faults would then hit fewer leaders than in Kafka.
func mildSchedule(seed uint64, rounds int, kinds *regexp.Regexp) (schedule []mildFault) {
	rng := rand.New(rand.NewPCG(seed, 0))
	brokers := func() []int32 {
		ids := []int32{1, 2, 3}
		rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
		return ids
	}
	// With one length from each third of 1 to 8 s, every seed has short and long faults.
	length := func(third int) time.Duration {
		return time.Duration(1000+(7000*third+rng.IntN(7000))/3) * time.Millisecond
	}
	onEachBroker := func(kind faultKind) {
		for i, id := range brokers() {
			schedule = append(schedule, mildFault{kind, []int32{id}, length(i)})
		}
	}
	for range rounds {
		onEachBroker(brokerPause)
		onEachBroker(singleKill)
		schedule = append(schedule, mildFault{killsInARow, append(brokers(), brokers()[0]), length(0)},
			mildFault{killBesideStopped, brokers()[:2], length(2)}, mildFault{rollingRestart, brokers(), length(0)})
		onEachBroker(diskStall)
	}
	return slices.DeleteFunc(schedule, func(f mildFault) bool { return !kinds.MatchString(string(f.Kind)) })
}

// inject causes a fault, ends it, and lets the cluster recover.
func (r *mildRun) inject(t *testing.T, f mildFault) {
	r.Logf(t, "%v", f)
	r.periods = append(r.periods, faultPeriod{start: time.Now().UnixMilli(), leaders: map[string]int{}})
	period := &r.periods[len(r.periods)-1]
	time.Sleep(2 * time.Second) // a fault can lose records that were sent shortly before it
	switch f.Kind {
	case brokerPause:
		n := r.target(t, f.Brokers[0])
		n.Pause(t)
		period.protected.from = time.Now().UnixMilli()
		time.Sleep(f.Length)
		period.protected.to = time.Now().UnixMilli()
		n.Resume(t)
	case diskStall:
		disk := r.disks[r.target(t, f.Brokers[0])]
		disk.fsfreeze(t, "--freeze")
		time.Sleep(f.Length)
		disk.fsfreeze(t, "--unfreeze")
		r.awaitAcks(t)
		period.protected = timeSpan{period.start, time.Now().UnixMilli()}
	case singleKill, killsInARow:
		for _, id := range f.Brokers {
			n := r.target(t, id)
			n.Kill(t)
			time.Sleep(f.Length)
			r.start(t, n)
			r.drainBacklog(t) // the next kill does not wait for the ISRs
		}
	case killBesideStopped:
		stopped := r.stopGracefully(t, f.Brokers[0])
		time.Sleep(2 * time.Second)
		killed := r.target(t, f.Brokers[1])
		killed.Kill(t)
		r.start(t, killed)
		time.Sleep(f.Length)
		r.start(t, stopped)
	case rollingRestart:
		for _, id := range f.Brokers {
			n := r.stopGracefully(t, id)
			time.Sleep(f.Length)
			r.start(t, n)
			r.awaitISRs(t)
		}
	}
	r.settle(t)
}
