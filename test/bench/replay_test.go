//go:build linux && oracle

package bench

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/human"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

var replayFlag = flag.Int64("replay-mib", 10<<10, "`MiB` of the day from which a window is replayed")

const (
	dayMs      = 24 * 3_600_000
	windowFrom = base + 14*3_600_000
	windowTo   = windowFrom + dayMs/100
	badVersion = "1.42"
)

// kcatWindow takes an address, a topic, the bounds of a time range, and kcat's offsets. It prints the records of the
// range that have the bad version.
const kcatWindow = `kcat -C -b "$1" -t "$2" "${@:5}" -e -q -f '%T\t%h\t%k\t%s\n' \
	-X fetch.message.max.bytes=8388608 -X fetch.wait.max.ms=10 \
	-X queued.min.messages=10000000 -X queued.max.messages.kbytes=1048576 |
	LC_ALL=C grep -F version=` + badVersion + ` | awk -v from="$3" -v to="$4" '$1 >= from && $1 < to'`

// replayRun is a broker with the topics of the benchmark.
type replayRun struct {
	*session
	addr  string
	admin *kadm.Client
}

// BenchmarkReplay selects 1% of a day with kcat and with the log tools, and replays a whole topic beside copy-topic.
//
//	make bench-kafka ONLY=Replay BENCHFLAGS="-replay-mib 256"
func BenchmarkReplay(b *testing.B) {
	s := newSession(b)
	if !s.wants("replay") {
		return
	}
	baseline := kcatVersion(b)
	dir, err := workDir(false)
	s.check(err)
	b.Cleanup(func() { s.check(os.RemoveAll(dir)) })
	s.steps, s.planned = 1, 3*time.Minute
	settings := map[string]string{"tidemark.scrub.interval.ms": "0", "log.retention.ms": "-1"}
	r, size := &replayRun{session: s}, *replayFlag<<20

	broker := r.start(dir, settings)
	_, err = r.admin.CreateTopics(s.ctx, 1, 1, nil, "day", "small", "copied")
	s.check(err)
	broker.Stop(b)
	s.say("write the day")
	selected, _ := r.writeDay(filepath.Join(dir, "data", "day-0"), size)
	_, records := r.writeDay(filepath.Join(dir, "data", "small-0"), size/10)
	defer r.start(dir, settings).Kill(b)
	s.publish("replay", fmt.Sprintf("%s\n%s\nThe baseline is %s.\n", r.window(size, selected),
		r.wholeTopic(size/10, records), baseline))
}

func (r *replayRun) start(dir string, settings map[string]string) (broker *proc.Process) {
	broker, r.addr = r.startTidemark(filepath.Join(dir, "data"), settings)
	client, err := kgo.NewClient(kgo.SeedBrokers(r.addr), kgo.MetadataMinAge(10*time.Millisecond))
	r.check(err)
	r.b.Cleanup(client.Close)
	r.admin = kadm.NewClient(client)
	return broker
}

// writeDay fills an empty partition with the records of a day, of which 2% are up to five minutes late and 1% are
// from a clock that is 30 minutes fast. From an hour before the window to an hour after it, half of them have the bad
// version.
func (r *replayRun) writeDay(dir string, size int64) (selected, records int64) {
	const batchRecords, valueBytes, recordBytes = 44, 325, 365
	config := commitlog.DefaultConfig()
	config.SegmentMs = math.MaxInt64
	id, err := checkpoint.ReadPartitionMetadata(vfs.OS(), filepath.Join(dir, checkpoint.PartitionMetadataFile))
	r.check(err)
	log, err := commitlog.Open(commitlog.Options{FS: vfs.OS(), Dir: dir, Topic: "orders", TopicID: id, Config: config,
		Clock: time.Now, LastRun: recovery.LastRun{Clean: true}})
	r.check(err)
	rng, builder := rand.New(rand.NewPCG(1, 1)), new(record.Builder)
	text, key := words(rng, 1<<20), []byte(orderPrefix)
	for total := size / recordBytes; records < total; {
		builder.Reset(record.DefaultBuilderOptions())
		for range batchRecords {
			ms, version := base+records*dayMs/total, "1.41"
			if windowFrom-3_600_000 < ms && ms < windowTo+3_600_000 && rng.IntN(2) == 0 {
				version = badVersion
			}
			if percent := rng.IntN(100); percent < 2 {
				ms -= rng.Int64N(5 * 60_000)
			} else if percent == 2 {
				ms += 30 * 60_000
			}
			if windowFrom <= ms && ms < windowTo && version == badVersion {
				selected++
			}
			key = strconv.AppendInt(key[:len(orderPrefix)], records, 10)
			r.check(builder.Append(ms, key, text[rng.IntN(1<<19):][:valueBytes],
				[]record.RecordHeader{{Key: []byte("version"), Value: []byte(version)}}))
			records++
		}
		_, err := log.AppendAsLeader(builder.Bytes(), commitlog.AppendOptions{})
		r.check(errors.Join(err, r.ctx.Err()))
	}
	r.check(log.Close())
	return selected, records
}

func (r *replayRun) window(size, selected int64) string {
	table := fmt.Sprintf("| 1%% of a day of %s | records found | time, s | ÷ kcat | share of the topic fetched |\n"+
		"|---|---:|---:|---:|---:|\n", human.FormatBytes(size))
	from, to := fmt.Sprint(windowFrom), fmt.Sprint(windowTo)
	var baseline time.Duration
	add := func(name string, u usage, found int64, fetched string) {
		if baseline == 0 {
			baseline = u.wall
		}
		table += fmt.Sprintf("| %s | %d of %d | %s | **%s** | %s |\n", name, found, selected, number(u.wall.Seconds()),
			number(u.wall.Seconds()/baseline.Seconds()), fetched)
	}
	kcat := func(offsets ...string) (usage, int64) {
		return r.countLines(exec.Command("bash", append([]string{"-c", kcatWindow, "bash", r.addr, "day", from, to},
			offsets...)...))
	}
	u, found := kcat("-o", "beginning")
	add("kcat reads and filters the topic", u, found, "100%")
	u, found = kcat("-o", "s@"+from, "-o", "e@"+to)
	add("kcat between two timestamp lookups", u, found, "—")

	selection := []string{"--topic", "day", "--from", from, "--to", to, "--header", "version=" + badVersion}
	exact := func(name string, u usage, found int64) {
		if found != selected {
			r.b.Fatalf("%s has %d records, want %d", name, found, selected)
		}
		add(name, u, found, number(100*float64(u.readBytes)/float64(size))+"%")
	}
	u, found = r.countLines(r.command("log cat", selection...))
	exact("`log cat`", u, found)
	u = runTool(r.b, r.command("log replay --apply --as window", selection...))
	exact("`log replay`", u, r.records("window"))
	return table
}

func (r *replayRun) wholeTopic(size, records int64) string {
	table := fmt.Sprintf("| A whole topic of %s | time, s | ÷ `copy-topic` | CPU, s |\n|---|---:|---:|---:|\n",
		human.FormatBytes(size))
	copied := runTool(r.b, r.command("copy-topic --topic small --as copied --from", r.addr))
	replayed := runTool(r.b, r.command("log replay --apply --topic small --as replayed"))
	for i, u := range []usage{copied, replayed} {
		if got := r.records([]string{"copied", "replayed"}[i]); got != records {
			r.b.Fatalf("got %d records, want %d", got, records)
		}
		table += fmt.Sprintf("| `%s` | %s | **%s** | %s |\n", []string{"copy-topic", "log replay"}[i],
			number(u.wall.Seconds()), number(u.wall.Seconds()/copied.wall.Seconds()), number(u.cpu.Seconds()))
	}
	return table
}

func (r *replayRun) command(words string, args ...string) *exec.Cmd {
	args = append(strings.Fields(words), args...)
	return exec.Command(proc.Tidemark(r.b), append(args, "--bootstrap-server", r.addr)...)
}

// countLines runs a command, and counts the records in its output.
func (r *replayRun) countLines(cmd *exec.Cmd) (usage, int64) {
	u, out := runToolExpecting(r.b, cmd, 0)
	text, err := os.ReadFile(out)
	r.check(err)
	return u, int64(strings.Count(string(text), "\t"+orderPrefix))
}

// records counts the committed records of a topic.
func (r *replayRun) records(topic string) int64 {
	_, out := runToolExpecting(r.b, r.command("log top --json --group-by header:none --topic", topic), 0)
	text, err := os.ReadFile(out)
	r.check(err)
	_, total, _ := strings.Cut(string(text), `"type":"total","records":`)
	var n int64
	_, err = fmt.Sscanf(total, "%d", &n)
	r.check(err)
	return n
}
