package verify_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

const (
	lossLog   = "/data/t-a-0"
	lastEpoch = 19 // the broker epoch in Kafka's clean shutdown marker
)

// lossDir is a log directory, with the facts that a broker would take from the metadata.
type lossDir struct {
	logdir.ExpectedLog
	t        *testing.T
	fs       vfs.FS
	node     int32
	lastSeen kafka.UUID // the topic id that the broker knew when it last ran
	inUse    bool
}

type (
	step  func(*lossDir)
	steps []step
)

func newLossDir(t *testing.T, changes steps) *lossDir {
	fsys := offlinetest.LoadData(t)
	node := must.Value(checkpoint.ReadMetaProperties(fsys, "/data/"+checkpoint.MetaPropertiesFile))
	id := must.Value(checkpoint.ReadPartitionMetadata(fsys, lossLog+"/"+checkpoint.PartitionMetadataFile))
	d := &lossDir{t: t, fs: fsys, node: node.NodeID, lastSeen: id, ExpectedLog: logdir.ExpectedLog{
		Partition: kafka.TopicPartition{Topic: "t-a"}, TopicID: id, Directory: node.DirectoryID, BrokerEpoch: lastEpoch}}
	for _, change := range changes {
		change(d)
	}
	return d
}

// brokerFinds returns why a broker would not let the log lead, with and without other replicas.
func (d *lossDir) brokerFinds() (replica, sole error) {
	set := must.Value(logdir.Open(logdir.Options{FS: d.fs, Dirs: []string{"/data"}, Settings: logdir.DefaultSettings(),
		Clock: time.Now}))
	defer func() { must.Succeed(d.t, set.Abort()) }()
	inventory := must.Value(set.Inventory())
	if inventory.Covers(d.Directory, lastEpoch) && !inventory.HadLog(d.Partition, d.TopicID, d.lastSeen) {
		return nil, nil
	}
	alone := d.ExpectedLog
	alone.Sole = true
	return inventory.Check(d.ExpectedLog), inventory.Check(alone)
}

func (d *lossDir) verifyFinds() []verify.Finding {
	if d.inUse {
		lock := must.Value(d.fs.Lock("/data/" + layout.LockFile))
		defer func() { must.Succeed(d.t, lock.Close()) }()
	}
	return offlinetest.Verify(d.t, d.fs, "/data")
}

func (d *lossDir) write(name string, data []byte) {
	must.Succeed(d.t, vfs.WriteFileAtomic(d.fs, name, data))
}

func (d *lossDir) open(dir string) *commitlog.Log {
	cfg := commitlog.DefaultConfig()
	cfg.SegmentIndexBytes, cfg.SegmentMs = 4096, math.MaxInt64
	return must.Value(commitlog.Open(commitlog.Options{FS: d.fs, Dir: dir, TopicID: d.TopicID, Config: cfg,
		Clock: time.Now, LastRun: recovery.LastRun{Clean: true}}))
}

func (d *lossDir) appendTo(log *commitlog.Log, epoch int32, key, value []byte) {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = log.EndOffset(), epoch
	b := record.NewBuilder(o)
	must.Succeed(d.t, b.Append(1_900_000_000_000, key, value, nil))
	must.Value(log.AppendAsFollower(b.Bytes()))
}

func (d *lossDir) addMetadata(version int16, body metadata.Body) {
	log := d.open("/data/" + layout.MetadataDir)
	d.appendTo(log, 1, nil, must.Value(metadata.Record{Version: version, Body: body}.AppendTo(nil)))
	must.Succeed(d.t, log.Close())
}

func withConfig(key, value string) step {
	return func(d *lossDir) {
		d.addMetadata(0, &metadata.ConfigRecord{ResourceType: metadata.TopicConfigs("t-a").Type, ResourceName: "t-a",
			Name: key, Value: &value})
		d.Tiered = strings.HasPrefix(key, "remote.")
	}
}

func replicated(d *lossDir) { d.assign(2) }

func (d *lossDir) assign(replicas int) {
	nodes := []int32{d.node, d.node + 1}[:replicas]
	d.addMetadata(1, &metadata.PartitionRecord{TopicID: d.TopicID, Replicas: nodes, ISR: nodes, Leader: d.node,
		Directories: []kafka.UUID{d.Directory, {7}}[:replicas]})
}

// recreated deletes the topic and creates it again in the metadata. The checkpoints keep their entries.
func recreated(d *lossDir) { d.recreate(2) }

func (d *lossDir) recreate(replicas int) {
	renamedTo("delete")(d)
	must.Succeed(d.t, errors.Join(d.fs.RemoveAll("/data/t-a-1"), d.fs.RemoveAll("/data/t-a-2")))
	d.addMetadata(0, &metadata.RemoveTopicRecord{TopicID: d.TopicID})
	d.TopicID = kafka.UUID{9}
	d.addMetadata(0, &metadata.TopicRecord{Name: "t-a", TopicID: d.TopicID})
	d.assign(replicas)
}

func newLog(d *lossDir) {
	emptyDir(d)
	must.Succeed(d.t, d.open(lossLog).Close())
	d.lastSeen = d.TopicID
}

// extended adds the sealed segments 64, 65 and 66, and the empty segment 67.
func extended(d *lossDir) {
	log := d.open(lossLog)
	must.Succeed(d.t, log.Roll())
	for range 3 {
		d.appendTo(log, 0, nil, []byte("v"))
		must.Succeed(d.t, log.Roll())
	}
	must.Succeed(d.t, log.Close())
	entry(recoveryPoints, 67)(d)
	entry(highWatermarks, 67)(d)
}

func killed(d *lossDir) { must.Succeed(d.t, d.fs.Remove("/data/"+checkpoint.CleanShutdownFile)) }

func inUse(d *lossDir) {
	killed(d)
	d.inUse = true
}

func emptyDir(d *lossDir)     { must.Succeed(d.t, d.fs.MkdirAll(lossLog, 0o755)) }
func withoutDir(d *lossDir)   { must.Succeed(d.t, d.fs.RemoveAll(lossLog)) }
func withoutSeals(d *lossDir) { removeFiles(d.t, d.fs, lossLog, verification.File) }

func renamedTo(state string) step {
	return func(d *lossDir) {
		must.Succeed(d.t, d.fs.Rename(lossLog, lossLog+"."+strings.Repeat("a", 32)+"-"+state))
	}
}

func without(bases ...int64) step {
	return func(d *lossDir) {
		for _, base := range bases {
			removeFiles(d.t, d.fs, lossLog, layout.FileName(base, ".*"))
		}
	}
}

func emptied(base int64) step {
	return func(d *lossDir) { d.write(lossLog+"/"+layout.FileName(base, layout.Log), nil) }
}

// emptiedWithIndexes leaves the files of segments from which the cleaner has removed all records.
func emptiedWithIndexes(bases ...int64) step {
	return func(d *lossDir) {
		for _, base := range bases {
			for _, kind := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
				d.write(lossLog+"/"+layout.FileName(base, kind), nil)
			}
		}
	}
}

func suffixed(base int64, suffix string) step {
	name := lossLog + "/" + layout.FileName(base, layout.Log)
	return func(d *lossDir) { must.Succeed(d.t, d.fs.Rename(name, name+suffix)) }
}

func entry(file string, offset int64) step {
	return func(d *lossDir) { d.editCheckpoint(file, func(o checkpoint.Offsets) { o[d.Partition] = offset }) }
}

func unlisted(file string) step {
	return func(d *lossDir) { d.editCheckpoint(file, func(o checkpoint.Offsets) { delete(o, d.Partition) }) }
}

func (d *lossDir) editCheckpoint(file string, edit func(checkpoint.Offsets)) {
	entries := must.Value(checkpoint.ReadOffsets(d.fs, "/data/"+file))
	edit(entries)
	must.Succeed(d.t, checkpoint.WriteOffsets(d.fs, "/data/"+file, entries))
}

func malformed(file string) step { return func(d *lossDir) { d.write("/data/"+file, []byte("x\n")) } }

func epochsFrom(starts ...int64) step {
	var entries []checkpoint.EpochEntry
	for i, start := range starts {
		entries = append(entries, checkpoint.EpochEntry{Epoch: int32(i), StartOffset: start})
	}
	return func(d *lossDir) { d.write(lossLog+"/"+checkpoint.LeaderEpochFile, checkpoint.FormatEpochs(entries)) }
}

func startMarker(offset int64) step {
	return func(d *lossDir) { d.write(lossLog+"/"+layout.StartMarkerName(offset), nil) }
}

func localStart(offset, brokerEpoch int64) step {
	text := fmt.Appendf(nil, `{"brokerEpoch":%d,"offsets":{"t-a-0":%d}}`, brokerEpoch, offset)
	return func(d *lossDir) { d.write("/data/"+layout.LocalStartsFile, text) }
}
