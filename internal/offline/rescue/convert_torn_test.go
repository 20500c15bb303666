package rescue

import (
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

func TestConvertTruncatesATornWriteOnlyAboveTheRecoveryPoint(t *testing.T) {
	var log []byte
	for offset := range int64(3) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1})
		check(t, b.Append(1, nil, make([]byte, 2000), nil))
		log = append(log, b.Bytes()...)
	}
	clear(log[len(log)/3 : len(log)/2])
	fresh, tp := newOldBroker(t), kafka.TopicPartition{Topic: "wide", Partition: 1}
	for _, point := range []int64{1, 3} {
		b := fresh()
		b.write(t, b.dirOf(tp.String())+"/"+layout.FileName(0, layout.Log), string(log))
		for _, dir := range b.dirs {
			check(t, b.fs.Remove(dir+"/"+checkpoint.CleanShutdownFile))
			check(t, checkpoint.WriteOffsets(b.fs, dir+"/"+layout.RecoveryPointFile, checkpoint.Offsets{tp: point}))
		}
		o, warned := b.options(t), false
		o.Report = func(v any) {
			if w, ok := v.(Warning); ok && w.Kind == "torn-write" {
				warned = true
			}
		}
		_, err := b.convert(b.disk, o)
		check(t, err)
		same(t, "warning", point == 1, warned)
		b.result().serve(t, startTidemark, func(c *client) { same(t, "next offset", point, c.produce("wide", 1, "next")) })
	}
}
