//go:build linux && oracle

package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/human"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/release"
	"tidemark/test/harness/slowlink"
)

var restoreFlag = flag.Int64("restore-mb", 100, "`size` of the topics to restore and copy, in MB")

// The release that the table compares with, unless -baseline is set.
const lastRelease, lastReleaseCommit = "0.7.0", "b08b83fb"

// restoreCase is a topic, and the round trip to its target.
type restoreCase struct {
	name       string
	partitions int64
	roundTrip  time.Duration
	small      bool // each partition has only ten records
}

var restoreCases = []restoreCase{
	{name: "12 partitions", partitions: 12},
	{name: "12 partitions, slow link", partitions: 12, roundTrip: roundTrip},
	{name: "1 partition", partitions: 1},
	{name: "1 partition, slow link", partitions: 1, roundTrip: roundTrip},
	{name: "1,000 small partitions", partitions: 1000, small: true},
}

// restoreRun has a source and a target for one case.
type restoreRun struct {
	*backupSource
	shape             restoreCase
	target, targetDir string
	admin             *kadm.Client // of the target
	megabytes         float64
	builds            []restoreBuild
}

// restoreBuild is a Tidemark binary, and the text that follows the names of its commands in the table.
type restoreBuild struct{ binary, suffix string }

// BenchmarkRestore compares "backup restore" and "copy-topic" with a restore into a directory, with MirrorMaker 2, and
// with the last release or the binary of -baseline. It needs root.
//
//	make bench-kafka ONLY=Restore BENCHFLAGS="-baseline /usr/bin/tidemark"
func BenchmarkRestore(b *testing.B) {
	kafka := oracle.Get(b, oracle.Version)
	kafka.MirrorMakerArgs(b, "") // the jars cannot be fetched in the namespaces
	baseline := restoreBuild{*baselineFlag, ", " + baselineName}
	if baseline.binary == "" {
		// The release's modules cannot be fetched in the namespaces either.
		baseline = restoreBuild{release.Binary(b, lastReleaseCommit), ", " + lastRelease}
	}
	s := newSlowRun(b)
	builds := []restoreBuild{{binary: proc.Tidemark(b)}, baseline}
	link := slowlink.New(b)
	s.steps, s.planned = len(restoreCases), 5*time.Minute
	table := "| case | program | MB/s | ÷ MirrorMaker | CPU, s | ÷ directory | peak memory | lookup ÷ source |\n" +
		"|---|---|---:|---:|---:|---:|---:|---:|\n"
	for _, c := range restoreCases {
		if s.wants(c.name) {
			s.withBackupSource(c.partitions, func(source *backupSource) {
				table += (&restoreRun{backupSource: source, shape: c, builds: builds}).measure(kafka, link)
			})
		}
	}
	s.publish("restore", table)
}

func (r *restoreRun) measure(kafka *oracle.Kafka, link *slowlink.Link) (rows string) {
	r.say("%s", r.shape.name)
	r.produce(10)
	for !r.shape.small && r.transferred.Load() < *restoreFlag*1e6 {
		r.produce(6000 / r.partitions)
	}
	r.megabytes = float64(r.topicBytes(filepath.Join(r.dir, "data"), backupTopic)) / 1e6
	own, backup := proc.Tidemark(r.b), filepath.Join(r.dir, "backup")
	r.run(own, "backup", "create", "--bootstrap-server", r.addr, backup)
	directory, _ := r.run(own, "backup", "restore", "--apply", backup, filepath.Join(r.dir, "node"))
	link.SetRoundTrip(r.shape.roundTrip)
	defer r.startTarget().Kill(r.b)

	mirror := r.mirror(kafka)
	lookup := r.lookupBytes(filepath.Join(r.dir, "data"), backupTopic)
	add := func(program, topic string, u usage) {
		rows += fmt.Sprintf("| %s | %s | %s | **%s** | %s | **%s** | %s | **%s** |\n", r.shape.name, program,
			number(r.megabytes/u.wall.Seconds()), number(mirror.wall.Seconds()/u.wall.Seconds()), number(u.cpu.Seconds()),
			number(u.cpu.Seconds()/directory.cpu.Seconds()), human.FormatBytes(u.peakBytes),
			number(r.lookupBytes(r.targetDir, topic)/lookup))
		if got, want := r.records(topic), r.end*r.partitions; got != want {
			r.b.Fatalf("%s has written %d records, want %d", program, got, want)
		}
	}
	add("MirrorMaker 2", "source."+backupTopic, mirror)
	for i, build := range r.builds {
		restored, copied := r.create(fmt.Sprint("restored", i)), r.create(fmt.Sprint("copied", i))
		target := []string{"--bootstrap-server", r.target, "--topic", backupTopic, "--as"}
		restore := []string{build.binary, "backup", "restore", "--apply", backup}
		u, _ := r.run(slices.Concat(restore, target, []string{restored})...)
		add("restore"+build.suffix, restored, u)
		u, _ = r.run(slices.Concat([]string{build.binary, "copy-topic", "--from", r.addr}, target, []string{copied})...)
		add("`copy-topic`"+build.suffix, copied, u)
	}
	fmt.Fprint(os.Stderr, rows)
	return rows
}

// startTarget starts a broker that all clients reach over the link, if the case has one.
func (r *restoreRun) startTarget() *proc.Process {
	port := proc.FreePorts(r.b, 1)[0]
	listener := loopback(port)
	r.target = listener
	if r.shape.roundTrip > 0 {
		listener = fmt.Sprint(slowlink.Near, ":", port)
		r.target = fmt.Sprint(slowlink.Far, ":", port)
	}
	r.targetDir = filepath.Join(r.dir, "target")
	broker := tidemarkAt("Tidemark", proc.Tidemark(r.b), map[string]string{"listeners": "PLAINTEXT://" + listener,
		"advertised.listeners": "PLAINTEXT://" + r.target, "tidemark.scrub.interval.ms": "0"}).start(r.b, r.targetDir, port)
	broker.WaitListening(r.b, listener)
	client, err := kgo.NewClient(kgo.SeedBrokers(r.target), kgo.MetadataMinAge(10*time.Millisecond))
	r.check(err)
	r.b.Cleanup(client.Close)
	r.admin = kadm.NewClient(client)
	eventually.NoError(r.b, func() error { return r.admin.FindGroupCoordinators(r.ctx, "any").Error() })
	return broker
}

func (r *restoreRun) create(topic string) string {
	_, err := r.admin.CreateTopic(r.ctx, int32(r.partitions), 1, nil, topic)
	r.check(err)
	eventually.True(r.b, "the partitions of "+topic, func() bool { return r.records(topic) == 0 })
	return topic
}

// records returns -1 if a partition is unavailable.
func (r *restoreRun) records(topic string) (n int64) {
	ends, err := r.admin.ListEndOffsets(r.ctx, topic)
	if err != nil || ends.Error() != nil {
		return -1
	}
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n
}

const mirrorConfig = `clusters=source,target
source.bootstrap.servers=%s
target.bootstrap.servers=%s
source->target.enabled=true
source->target.topics=orders
target->source.emit.heartbeats.enabled=false
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
tasks.max=2
target.producer.compression.type=lz4
target.producer.batch.size=%d
target.producer.send.buffer.bytes=-1
replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
`

// mirror measures from the first record in the target, so the start of the JVM and of the tasks does not count.
func (r *restoreRun) mirror(kafka *oracle.Kafka) usage {
	const batchBytes = 256 << 10
	topic, config := r.create("source."+backupTopic), filepath.Join(r.dir, "mm2.properties")
	r.check(os.WriteFile(config, fmt.Appendf(nil, mirrorConfig, r.addr, r.target, batchBytes), 0o644))
	p := proc.Start(r.b, "mirror-maker", "java", kafka.MirrorMakerArgs(r.b, config)...)
	defer p.Kill(r.b)
	await := func(records int64) counters {
		eventually.True(r.b, "MirrorMaker's records", func() bool {
			pause(r.ctx, 50*time.Millisecond) // polling must leave the CPU to the others
			return r.records(topic) >= records
		})
		c, err := readCounters(p.PID())
		r.check(err)
		return c
	}
	first := await(1)
	last := await(r.end * r.partitions)
	peakKiB, err := procNumber(p.PID(), "status", "VmHWM")
	r.check(err)
	return usage{wall: last.at.Sub(first.at), cpu: last.cpu - first.cpu, peakBytes: peakKiB << 10}
}

// lookupBytes returns the mean size of the batch that holds a record of partition 0, which any lookup has to read.
func (r *restoreRun) lookupBytes(dir, topic string) float64 {
	data, err := os.ReadFile(filepath.Join(dir, topic+"-0", "00000000000000000000.log"))
	r.check(err)
	var bytes, records float64
	for len(data) > 0 {
		b, err := record.ParseBatch(data)
		r.check(err)
		bytes += float64(len(b)) * float64(b.Count())
		records += float64(b.Count())
		data = data[len(b):]
	}
	return bytes / records
}
