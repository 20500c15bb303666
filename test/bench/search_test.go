//go:build linux && oracle

package bench

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

var searchFlag = flag.Int64("search-mib", fullSearchMiB, "`MiB` of rolled segments in the search for a key")

const (
	fullSearchMiB  = 10 << 10
	searchSegments = 10
	// searchRowTime is the time after which a row starts no further round.
	searchRowTime = 45 * time.Second
)

// kcatPipeline takes an address, a topic and a key. The queue is large because librdkafka stops fetching for a second
// whenever it is full. The short wait lets kcat see the end of the partition sooner.
const kcatPipeline = `kcat -C -b "$1" -t "$2" -o beginning -e -q -f '%o\t%k\t%s\n' \
	-X fetch.message.max.bytes=8388608 -X fetch.wait.max.ms=10 \
	-X queued.min.messages=10000000 -X queued.max.messages.kbytes=1048576 | LC_ALL=C grep -F "$3"`

// BenchmarkSearch searches for a rare key in each source of "log cat", beside kcat and grep on Kafka.
//
//	make bench-kafka ONLY=Search BENCHFLAGS="-search-mib 256"
func BenchmarkSearch(b *testing.B) {
	s := newSession(b)
	if !s.wants("search") {
		return
	}
	if *searchFlag < searchSegments || *searchFlag > 1900*searchSegments || *roundsFlag < 1 {
		b.Fatalf("-search-mib must be from %d to %d, and -rounds at least 1", searchSegments, 1900*searchSegments)
	}
	baseline := kcatVersion(b)
	parent, err := workDir(false)
	s.check(err)
	b.Cleanup(func() { s.check(os.RemoveAll(parent)) })
	s.steps, s.planned = 2, 6*time.Minute
	hosts, size := s.startHosts(parent), *searchFlag<<20
	s.step++
	active := s.searchActive(hosts, parent, size/searchSegments)
	s.step, s.done = 2, time.Minute
	rolled, indexCost := s.searchRolled(hosts, parent, size)
	s.publish("search", fmt.Sprintf("%s\n%s\n%s The baseline is %s.\n", rolled, active, indexCost, baseline))
}

func kcatVersion(b *testing.B) string {
	about, err := exec.Command("kcat", "-V").Output()
	version := regexp.MustCompile(`Version (\S+) .*(librdkafka \S+)`).FindSubmatch(about)
	if version == nil {
		b.Fatalf("this benchmark needs kcat; kcat -V printed %q (error: %v)", about, err)
	}
	return fmt.Sprintf("kcat %s with %s", version[1], version[2])
}

// searchLimit returns a thousandth of a log. A smaller benchmark has no limit, because its matches cost the same.
func searchLimit(logBytes int64) int64 {
	if *searchFlag < fullSearchMiB {
		return 0
	}
	return logBytes / 1000
}

// searchActive measures a log that has only an active segment, and then deletes it. It also warms Kafka up.
func (s *session) searchActive(hosts [2]*host, parent string, size int64) string {
	s.say("write the active segment")
	l := s.writeOrders(filepath.Join(parent, "active-0"), 1, size, false)
	kafka, tidemark := s.serve(hosts[0], &l.shapedLog), s.serve(hosts[1], &l.shapedLog)
	t := s.newSearchTable(l, "1 match in an active segment of "+human.FormatBytes(size))
	for range 5 {
		t.onBroker(kafka)
	}
	t.add("`kcat \\| grep` on Kafka", func() searchCost { return t.withKcat(kafka) })
	s.restartWithKeyIndex(tidemark)
	t.maxTransferred = searchLimit(size)
	t.add("`log cat` on Tidemark, key index enabled", func() searchCost { return t.onBroker(tidemark) })
	s.withdraw(kafka)
	s.withdraw(tidemark)
	s.check(os.RemoveAll(l.dir))
	return t.text
}

// searchRolled measures rolled segments, first without key indexes and then with them.
func (s *session) searchRolled(hosts [2]*host, parent string, size int64) (table, indexCost string) {
	s.say("write the rolled segments")
	l := s.writeOrders(filepath.Join(parent, "rolled-0"), searchSegments, size/searchSegments, true)
	kafka, tidemark := s.serve(hosts[0], &l.shapedLog), s.serve(hosts[1], &l.shapedLog)
	t := s.newSearchTable(l, fmt.Sprintf("%d matches in %s of rolled segments", len(l.matches), human.FormatBytes(size)))
	t.add("`kcat \\| grep` on Kafka", func() searchCost { return t.withKcat(kafka) })
	t.add("`log cat` on Kafka", func() searchCost { return t.onBroker(kafka) })
	kafka.host.process.Kill(s.b)
	t.maxTransferred = searchLimit(size)
	t.add("`log cat` on Tidemark, no key index", func() searchCost { return t.onBroker(tidemark) })

	dir := tidemark.folder()
	indexCost = s.buildKeyIndexes(dir, size)
	t.maxRead = searchLimit(size)
	t.add("`log cat` on Tidemark, key index", func() searchCost {
		s.restartWithKeyIndex(tidemark)
		return t.onBroker(tidemark)
	})
	tidemark.host.process.Stop(s.b)
	t.add("`log cat` on the directory, key index", func() searchCost { return t.run(t.logCat(dir)) })
	server := s.serveBucket(filepath.Join(parent, "s3"), dir)
	t.add("`log cat` on a bucket, key index", func() searchCost { return t.onBucket(server) })
	t.add("`log cat` on Tidemark, remote segments, key index", func() searchCost {
		return t.onTieredBroker(server, parent, tidemark.topic)
	})
	return t.text, indexCost
}

// buildKeyIndexes indexes a partition directory, and returns a sentence about the cost.
func (s *session) buildKeyIndexes(dir string, logBytes int64) string {
	s.say("build the key indexes")
	u := runTool(s.b, exec.Command(proc.Tidemark(s.b), "log", "index", "--apply", dir))
	names, err := filepath.Glob(filepath.Join(dir, "*"+layout.KeyIndex))
	s.check(err)
	if len(names) != searchSegments {
		s.b.Fatalf("got %d key indexes, want %d", len(names), searchSegments)
	}
	var size int64
	for _, name := range names {
		info, err := os.Stat(name)
		s.check(err)
		size += info.Size()
	}
	return fmt.Sprintf("The key indexes take %s, or %s%% of the log, and `log index` built them with %s s of CPU.",
		human.FormatBytes(size), number(100*float64(size)/float64(logBytes)), number(u.cpu.Seconds()))
}

// restartWithKeyIndex restarts Tidemark with the key index enabled for the topic, and with nothing cached.
func (s *session) restartWithKeyIndex(a *asker) {
	h := a.host
	h.process.Stop(s.b)
	h.process, h.addr = s.startTidemark(h.dir,
		map[string]string{"tidemark.scrub.interval.ms": "0", "tidemark.key.index.topics": a.topic})
	s.check(insist(s.ctx, h.addr, a.hasWholeLog))
	eventually.True(s.b, "the broker has finished its background reads", func() bool {
		before, err := readCounters(h.process.PID())
		pause(s.ctx, time.Second)
		after, errAfter := readCounters(h.process.PID())
		s.check(errors.Join(err, errAfter))
		return after.readBytes-before.readBytes < 64<<10
	})
}

// searchCost is the cost of one search. Its readBytes are those read from storage, by the command or by a broker.
type searchCost struct {
	usage
	brokerCPU   time.Duration
	transferred int64 // bytes sent to the command
}

// searchTable measures searches of one log. Its first row is the baseline.
type searchTable struct {
	*session
	log      *orderLog
	baseline time.Duration
	text     string

	maxRead, maxTransferred int64 // bytes of one search; 0 for no limit
}

func (s *session) newSearchTable(l *orderLog, title string) *searchTable {
	return &searchTable{session: s, log: l, text: "| " + title +
		" | time, s | ÷ kcat | read | transferred | client CPU, s | broker CPU, s |\n|---|---:|---:|---:|---:|---:|---:|\n"}
}

// add adds a row for the round with the median time.
func (t *searchTable) add(name string, search func() searchCost) {
	var rounds []searchCost
	for began := time.Now(); len(rounds) < *roundsFlag && time.Since(began) < searchRowTime; {
		c := search()
		read, transferred := human.FormatBytes(c.readBytes), human.FormatBytes(c.transferred)
		t.say("%s: %s s, %s read, %s transferred", name, number(c.wall.Seconds()), read, transferred)
		if 0 < t.maxRead && t.maxRead < c.readBytes || 0 < t.maxTransferred && t.maxTransferred < c.transferred {
			t.b.Errorf("%s: %s read and %s transferred, want at most %s", name, read, transferred,
				human.FormatBytes(t.maxTransferred))
		}
		rounds = append(rounds, c)
	}
	slices.SortFunc(rounds, func(a, b searchCost) int { return cmp.Compare(a.wall, b.wall) })
	c := rounds[(len(rounds)-1)/2]
	t.baseline = cmp.Or(t.baseline, c.wall)
	transferred, brokerCPU := "—", "—"
	if c.transferred > 0 {
		transferred = human.FormatBytes(c.transferred)
	}
	if c.brokerCPU > 0 {
		brokerCPU = number(c.brokerCPU.Seconds())
	}
	t.text += fmt.Sprintf("| %s | %s | **%s** | %s | %s | %s | %s |\n", name, number(c.wall.Seconds()),
		number(c.wall.Seconds()/t.baseline.Seconds()), human.FormatBytes(c.readBytes), transferred,
		number(c.cpu.Seconds()), brokerCPU)
}

func (t *searchTable) logCat(source ...string) *exec.Cmd {
	return exec.Command(proc.Tidemark(t.b), append([]string{"log", "cat", "--key-equals", rareKey}, source...)...)
}

// run runs a search and checks its matches.
func (t *searchTable) run(cmd *exec.Cmd) searchCost {
	u, out := runToolExpecting(t.b, cmd, 0)
	output, err := os.ReadFile(out)
	t.check(errors.Join(err, t.ctx.Err()))
	if err := t.log.checkMatches(string(output)); err != nil {
		t.b.Fatalf("%s: %v", cmd, err)
	}
	return searchCost{usage: u}
}

// runAgainst counts the transferred bytes at the client, because the kernel's counters miss Tidemark's splice calls.
// They also miss kcat's recvmsg calls, so its bytes are counted at Kafka.
func (t *searchTable) runAgainst(broker *proc.Process, cmd *exec.Cmd) searchCost {
	sample := func() (counters, int64) {
		c, err := readCounters(broker.PID())
		written, errWritten := procNumber(broker.PID(), "io", "wchar")
		t.check(errors.Join(err, errWritten))
		return c, written
	}
	before, writtenBefore := sample()
	c := t.run(cmd)
	after, writtenAfter := sample()
	c.readBytes, c.transferred = after.readBytes-before.readBytes, c.readBytes
	if slices.Contains(cmd.Args, kcatPipeline) {
		c.transferred = writtenAfter - writtenBefore
	}
	c.brokerCPU = after.cpu - before.cpu
	return c
}

func (t *searchTable) withKcat(a *asker) searchCost {
	return t.runAgainst(a.host.process,
		exec.Command("bash", "-o", "pipefail", "-c", kcatPipeline, "bash", a.host.addr, a.topic, rareKey))
}

func (t *searchTable) onBroker(a *asker) searchCost {
	return t.runAgainst(a.host.process, t.logCat("--bootstrap-server", a.host.addr, "--topic", a.topic))
}

func (t *searchTable) onBucket(server *s3test.Server) (c searchCost) {
	search := t.logCat("--fail-if-partial=false", "--config", server.ConfigFile(t.b), bucketAddress)
	downloaded := during(server, func() { c = t.run(search) })
	c.readBytes, c.transferred = downloaded.bytes, downloaded.bytes
	return c
}

// onTieredBroker searches through a new broker that has no local records.
func (t *searchTable) onTieredBroker(server *s3test.Server, parent, topic string) (c searchCost) {
	broker, addr := t.startTidemark(t.restore(parent, bucketAddress, server.Properties()), server.Properties())
	defer broker.Kill(t.b)
	pause(t.ctx, time.Second) // for the requests of the startup
	downloaded := during(server, func() {
		c = t.runAgainst(broker, t.logCat("--bootstrap-server", addr, "--topic", topic))
		pause(t.ctx, time.Second) // any read-ahead counts too
	})
	c.readBytes = downloaded.bytes
	return c
}
