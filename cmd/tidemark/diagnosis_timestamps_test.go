package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// writeDisorder writes a partition that Kafka may serve. Its second batch comes from the producer 77, and has a record
// with the given age at offset 4. Another 40 batches follow, and then one that is newer than all others.
func writeDisorder(t *testing.T, newest, following time.Duration, valueBytes int) (dir string) {
	dir = filepath.Join(t.TempDir(), "t-0")
	must.Succeed(t, os.Mkdir(dir, 0o755))
	var log []byte
	now, offset := time.Now(), int64(0)
	add := func(producer int64, ages ...time.Duration) {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.ProducerID, o.ProducerEpoch, o.BaseSequence = offset, producer, 0, 0
		b := record.NewBuilder(o)
		for _, age := range ages {
			must.Succeed(t, b.Append(now.Add(-age).UnixMilli(), nil, make([]byte, valueBytes), nil))
			offset++
		}
		log = append(log, b.Bytes()...)
	}
	add(1, time.Hour, time.Hour, time.Hour)
	add(77, time.Hour, newest, time.Hour)
	for i := range int64(40) {
		add(100+i, following)
	}
	add(2, min(newest, 0)-time.Second)
	mustWrite(t, filepath.Join(dir, layout.FileName(0, layout.Log)), log)
	callJoined(t, "log", "repair", "--apply", dir) // builds the indexes
	return dir
}

func TestAdviceForOutOfOrderTimestamps(t *testing.T) {
	const culprit = "offset 4 (from producer id 77)"
	early, late := writeDisorder(t, time.Minute, time.Hour, 40<<10), writeDisorder(t, time.Minute, 48*time.Hour, 40<<10)
	cheap, future := writeDisorder(t, time.Minute, time.Hour, 10), writeDisorder(t, -48*time.Hour, time.Hour, 10)
	for command, status := range map[string]int{"why --about lookups ": 1, "log stats ": 0} {
		expectCommand(t, command+early, status, culprit, "message.timestamp.after.max.ms", "last resort", "event time")
		expectCommand(t, command+late, status, "Late events", "!LogAppendTime")
		expectCommand(t, command+cheap, 0, "!older than that", "!advice", "!message.timestamp")
		expectCommand(t, command+future, status, "offset 4", "producer id 77", "!LogAppendTime")
	}
}
