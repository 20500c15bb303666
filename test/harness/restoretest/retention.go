package restoretest

import (
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// RetentionSettings make a broker check its retention often.
var RetentionSettings = map[string]string{"log.retention.check.interval.ms": "50", "log.initial.task.delay.ms": "0"}

// KeepOldRecords copies and restores month-old records into topics with a retention of seven days, and expects all of
// them after a retention check. The broker needs [RetentionSettings].
func (f *Fixture) KeepOldRecords() {
	monthAgo := time.Now().Add(-30 * 24 * time.Hour)
	old := func() *kgo.Record { return &kgo.Record{Value: []byte("old"), Timestamp: monthAgo} }
	f.Create("archive", 2, "retention.ms=-1")
	f.Produce("archive", old(), old(), &kgo.Record{Value: []byte("new")}, &kgo.Record{Partition: 1, Timestamp: monthAgo})
	want := f.Read("archive")
	f.BackUp()

	f.Create("copied", 2, "message.timestamp.type=LogAppendTime")
	copyTopic := "copy-topic --topic archive --as copied --from " + f.Address + " --bootstrap-server " + f.Address
	f.runFixOf(copyTopic, 1)
	f.ExpectRecords(f.Read("copied"), nil)
	f.ExpectConfigs("copied", "retention.ms=-1", "message.timestamp.type=CreateTime")
	f.run(0, copyTopic)

	f.Create("restored", 2, "retention.ms=604800000")
	const restore = "--topic archive --as restored --apply"
	f.runFixOf("backup restore "+restore+" --bootstrap-server "+f.Address+" "+f.Dir, 2)
	f.Restore(0, restore)

	// Two checks must have deleted records, because the first may have begun before the copy.
	for _, name := range []string{"expired1", "expired2"} {
		f.Create(name, 1)
		f.Produce(name, old())
		eventually.True(f.T, "a retention check", func() bool {
			return must.Value(f.Admin.ListStartOffsets(f.T.Context(), name))[name][0].Offset == 1
		})
	}
	f.ExpectRecords(f.Read("copied"), want)
	f.ExpectRecords(f.Read("restored"), want)
}

// runFixOf runs a command that must refuse its target, and then the fix that it prints.
func (f *Fixture) runFixOf(command string, status int) {
	f.T.Helper()
	f.run(0, regexp.MustCompile(`to fix that, run: tidemark (.*)`).FindStringSubmatch(f.run(status, command))[1])
}

func (f *Fixture) run(status int, command string) string {
	f.T.Helper()
	out, got := f.tidemark(f.T.Context(), strings.Fields(command)...)
	if got != status {
		f.T.Fatalf("%s: got status %d, want %d:\n%s", command, got, status, out)
	}
	return out
}
