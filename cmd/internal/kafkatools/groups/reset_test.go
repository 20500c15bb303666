package groups

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// resetFixture has the topic orders. Its partition 0 has a record for each minute from 00:00 to 09:59 UTC, and its
// partition 1 is empty. The tools run at 10:00 UTC in Shanghai.
type resetFixture struct {
	*testing.T
	broker *tidemarktest.Broker
	client *kgo.Client
}

var resetTime = time.Date(2026, 1, 1, 18, 0, 0, 0, time.FixedZone("CST", 8*3600))

func newResetFixture(t *testing.T) *resetFixture {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{"offsets.topic.num.partitions": "1",
		"share.coordinator.state.topic.num.partitions": "1"}})
	must.Succeed(t, b.CreateTopic(t.Context(), "orders", 2, map[string]string{"retention.ms": "-1"}))
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	t.Cleanup(client.Close)
	var records []*kgo.Record
	for ago := 600 * time.Minute; ago > 0; ago -= time.Minute {
		records = append(records, &kgo.Record{Topic: "orders", Timestamp: resetTime.Add(-ago)})
	}
	must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
	return &resetFixture{t, b, client}
}

type toolResult struct {
	out, errs string
	status    int
}

type lockedWriter struct {
	sync.Mutex
	text bytes.Buffer
}

func (w *lockedWriter) Write(p []byte) (int, error) {
	w.Lock()
	defer w.Unlock()
	return w.text.Write(p)
}

func (f *resetFixture) run(tool cli.Tool, stdin, line string, more ...string) toolResult {
	var out, errs lockedWriter
	env := &cli.Env{Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &errs,
		Now: func() time.Time { return resetTime }}
	status := tool.Run(f.Context(), env, append(strings.Fields(line), more...))
	return toolResult{out.text.String(), errs.text.String(), status}
}

func (f *resetFixture) server() string { return "--bootstrap-server " + f.broker.Addr() + " " }

func (f *resetFixture) commit(group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, offset, -1)
	must.Succeed(f, kadm.NewClient(f.client).CommitAllOffsets(f.Context(), group, offsets))
}

// offsets returns the offsets of a group by partition.
func (f *resetFixture) offsets(group string) map[int32]int64 {
	found := map[int32]int64{}
	must.Value(kadm.NewClient(f.client).FetchOffsets(f.Context(), group)).Each(func(o kadm.OffsetResponse) {
		found[o.Partition] = o.At
	})
	return found
}

// undo lets a shell parse the commands in the standard error of a reset, and runs them.
func (f *resetFixture) undo(reset toolResult) (commands int) {
	f.Helper()
	tools := map[string]cli.Tool{Tool.Name: Tool, ShareTool.Name: ShareTool, StreamsTool.Name: StreamsTool}
	for _, command := range regexp.MustCompile(`(?ms)^tidemark kafka-.*?^EOF$`).FindAllString(reset.errs, -1) {
		out := must.Value(exec.Command("sh", "-c", `tidemark() { printf '%s\0' "$@"; cat; }; `+command).Output())
		words := strings.Split(string(out), "\x00")
		if r := f.run(tools[words[0]], words[len(words)-1], "", words[1:len(words)-1]...); r.status != 0 {
			f.Errorf("%s: %+v", command, r)
		}
		commands++
	}
	return commands
}

func TestResetIsExactOrChangesNothing(t *testing.T) {
	f := newResetFixture(t)
	const unchanged = 550
	const byTime, byFile = "--to-datetime ", "--from-file -"
	for _, c := range []struct {
		scenario, plan string
		offset         int64
		message        string
	}{
		{byTime + "2026-01-01T08:00:00.000", "", 480, "is read as UTC"},
		{byTime + "2026-01-01T08:00:00Z", "", 480, "replays up to 70 records"},
		{byTime + "2026-01-01T13:30:00.000+0530", "", 480, ""},
		{byTime + "1767254400000", "", 480, ""},
		{byTime + "2026-01-01T16:00:00.000", "", unchanged, "in the future"},
		{byTime + "2026-02-30T00:00:00Z", "", unchanged, "takes a time like"},
		{byTime + "01/02/2025", "", unchanged, "takes a time like"},
		{byTime + "1969-12-31T23:59:59.999Z", "", unchanged, "1970"},
		{byTime + "2026-01-01T08:00Z " + byTime + "2026-01-01T07:00Z", "", unchanged, "multiple arguments"},
		{"--by-duration PT2H", "", 480, ""},
		{"--by-duration -PT2H", "", unchanged, "in the future"},
		{"--by-duration P50000D", "", 0, ""},
		{"--to-offset 1767254400000", "", unchanged, "looks like the time"},
		{"--to-offset 1767254400", "", unchanged, "looks like the time"},
		{byFile, "orders,0,7\norders,1,0", 7, ""},
		{byFile, "\ufeffTopic,Partition,Offset\r\n\r\n\"orders\", 0, 7\r\n,,\r\norders,1,0,\r\n", 7, ""},
		{byFile, "GROUP,TOPIC,PARTITION,NEW-OFFSET\ng,orders,0,7\ng,orders,1,0\n", 7, ""},
		{byFile, "topic,offset,partition\norders,1,0\norders,0,1", unchanged, "line 1"},
		{byFile, "orders,1,0\n\norders,0", unchanged, "line 3: a column is missing"},
		{byFile, "orders,1,0\norders,0,", unchanged, "line 2: a column is missing"},
		{byFile, "g,orders,1,0\ng,orders,0", unchanged, "line 2: there are 3 columns"},
		{byFile, "orders,1,0\norders,0,-1", unchanged, `line 2: "-1" is not an offset`},
		{byFile, "orders,1,0\norders,0,1.2E+2", unchanged, "line 2"},
		{byFile, "orders,1,0\n\"orders,0,7", unchanged, "line 2"},
		{byFile, "orders,0,7\norders,1,0\norders,0,8", unchanged, "line 3: orders-0 already has another offset in line 1"},
		{byFile, "g,orders,0,7\ng,orders,1,0\nbiling,orders,0,7", unchanged, `line 3: the group "biling" is not selected`},
		{byFile, "orders,0,7\norders,1,0\norders,2,0", unchanged, "line 3"},
		{byFile, "orders,0,7\norders,1,0\nordres,0,0", unchanged, "line 3"},
		{byFile, "\n", unchanged, "empty"},
	} {
		for line, tool := range map[string]cli.Tool{"--reset-offsets --execute --group g --topic orders ": Tool,
			"--application-id g --input-topics orders ": StreamsResetTool} {
			f.commit("g", unchanged)
			r := f.run(tool, c.plan, f.server()+line+c.scenario)
			if got := f.offsets("g")[0]; got != c.offset || (r.status == 1) != (got == unchanged) ||
				!strings.Contains(r.out+r.errs, c.message) {
				t.Errorf("%s%s %q: offset %d, want %d and %q: %+v", line, c.scenario, c.plan, got, c.offset, c.message, r)
			}
		}
	}
}

func TestResetOfSeveralGroupsChecksAllPlansFirst(t *testing.T) {
	f := newResetFixture(t)
	f.commit("a", 5)
	f.commit("c", 5)
	for _, c := range []struct{ line, plan, want string }{
		{"--all-topics --to-earliest", "", "'b' does not exist or has no offsets"},
		{"--topic orders:0 --shift-by 1", "", "no current committed offset"},
		{"--from-file -", "a,orders,0,1\nc,orders,0,1", "No reset plan for group b"},
		{"--from-file -", "a,orders,0,1\nb,orders,9,1\nc,orders,0,1", "do not exist"},
	} {
		r := f.run(Tool, c.plan, f.server()+"--reset-offsets --execute --group a --group b --group c "+c.line)
		if r.status != 1 || !strings.Contains(r.out+r.errs, c.want) || f.offsets("a")[0] != 5 || f.offsets("c")[0] != 5 {
			t.Errorf("%s: %+v", c.line, r)
		}
	}
	r := f.run(Tool, "", f.server()+"--reset-offsets --execute --group biling --topic orders --to-earliest")
	if r.status != 0 || !strings.Contains(r.errs, "there is no consumer group biling yet") {
		t.Errorf("%+v", r)
	}
}

// A record arrives after each request for offsets, and the group must still get all of them.
func TestResetSkipsNoRecordThatArrives(t *testing.T) {
	for line, tool := range map[string]cli.Tool{"--reset-offsets --execute --group g --topic orders": Tool,
		"--reset-offsets --execute --group s --topic orders": ShareTool,
		"--application-id g --input-topics orders":           StreamsResetTool} {
		for _, age := range []time.Duration{0, 2 * time.Hour} {
			f := newResetFixture(t)
			f.broker.Inject(kmsg.ListOffsets, tidemarktest.Fault{After: true,
				Hook: func(ctx context.Context, _ *tidemarktest.Request) kmsg.Response {
					f.client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: 1, Timestamp: resetTime.Add(-age)},
						&kgo.Record{Topic: "orders", Partition: 1, Timestamp: resetTime})
					return nil
				}})
			r := f.run(tool, "", f.server()+line+" --to-datetime 2026-01-01T09:00Z")
			if r.status != 0 || !regexp.MustCompile(`orders +1 +0\s|Partition: 1 Offset: 0\n`).MatchString(r.out) {
				t.Errorf("%s: %+v", line, r)
			}
		}
	}
}

var oddGroups = []string{"plain", "a,b", `it's "quoted"`, " padded ", "-x", "$(id) `id` \\", "two\nlines\n",
	"\x1b[2J\t\u202e", "\u00a0größe", "topic", "EOF"}

func TestPrintedCommandsUndoAReset(t *testing.T) {
	f := newResetFixture(t)
	for i, group := range oddGroups {
		f.commit(group, int64(100+i))
	}
	expectUndone := func(r toolResult, commands int) {
		t.Helper()
		if got := f.offsets("plain"); len(got) != 2 || got[0] != 0 || strings.Contains(r.errs, "\x1b") {
			t.Errorf("offsets %v after %+v", got, r)
		}
		if got := f.undo(r); got != commands {
			t.Errorf("%d commands in %s", got, r.errs)
		}
		for i, group := range oddGroups {
			if got := f.offsets(group); !maps.Equal(got, map[int32]int64{0: int64(100 + i)}) {
				t.Errorf("%q has the offsets %v", group, got)
			}
		}
	}
	const reset = "--reset-offsets --execute --topic orders --to-earliest "
	expectUndone(f.run(Tool, "", f.server()+reset+"--all-groups"), len(oddGroups))
	expectUndone(f.run(StreamsResetTool, "", f.server()+"--application-id plain --input-topics orders"), 1)

	f.broker.Inject(kmsg.OffsetCommit, tidemarktest.Fault{After: true, Times: 1, Err: kerr.UnknownServerError})
	expectUndone(f.run(Tool, "", f.server()+reset+"--group plain"), 1)

	if f.undo(f.run(Tool, "", f.server()+reset+"--group new")) != 1 || len(f.offsets("new")) > 0 {
		t.Errorf("the new group keeps %v", f.offsets("new"))
	}
}

func TestPrintedCommandUndoesAResetOfAShareGroup(t *testing.T) {
	f := newResetFixture(t)
	group := f.server() + "--group s "
	f.run(ShareTool, "", group+"--reset-offsets --execute --topic orders:0 --to-datetime 2026-01-01T08:00Z")
	f.undo(f.run(ShareTool, "", group+"--reset-offsets --execute --topic orders --to-earliest"))
	r := f.run(ShareTool, "", group+"--describe")
	if !regexp.MustCompile(`orders +0 +480 .*\ns +orders +1 +- `).MatchString(r.out) {
		t.Errorf("%+v", r)
	}
}

func TestExportIsAValidPlan(t *testing.T) {
	f := newResetFixture(t)
	for _, group := range oddGroups {
		f.commit(group, 550)
	}
	for i, groups := range []string{"--group plain", "--group plain --group plain", "--all-groups"} {
		reset := f.server() + "--reset-offsets " + groups
		plan := f.run(Tool, "", fmt.Sprintf("%s --topic orders --by-duration PT%dH --dry-run --export", reset, i+1))
		r := f.run(Tool, plan.out, reset+" --from-file - --execute")
		if r.status != 0 || f.offsets("plain")[0] != int64(540-60*i) {
			t.Errorf("%+v\n%+v", plan, r)
		}
	}
	for _, group := range oddGroups {
		if got := f.offsets(group); !maps.Equal(got, map[int32]int64{0: 420, 1: 0}) {
			t.Errorf("%q has the offsets %v", group, got)
		}
	}
	if r := f.run(Tool, "", f.server()+"--reset-offsets --group g --topic none --to-latest --export"); r.out != "" {
		t.Errorf("%+v", r)
	}
}

func TestResetWithTheToolForAnotherType(t *testing.T) {
	f := newResetFixture(t)
	const reset = " --reset-offsets --to-earliest "
	f.commit("plain", 5)
	if r := f.run(ShareTool, "", f.server()+"--group shared --topic orders --execute"+reset); r.status != 0 {
		t.Fatalf("%+v", r)
	}
	for _, c := range []struct {
		tool       cli.Tool
		line, want string
	}{
		{ShareTool, "--group plain --topic orders --execute" + reset, "with kafka-consumer-groups"},
		{ShareTool, "--group plain --topic orders --dry-run" + reset, "with kafka-consumer-groups"},
		{Tool, "--group shared --topic orders --execute" + reset, "with kafka-share-groups"},
		{StreamsTool, "--group shared --input-topic orders --execute" + reset, "with kafka-share-groups"},
		{StreamsResetTool, "--application-id shared --input-topics orders", "with kafka-share-groups"},
	} {
		r := f.run(c.tool, "", f.server()+c.line)
		text := r.out + r.errs
		if r.status == 0 || !strings.Contains(text, c.want) || strings.Contains(text, "creates it") || f.undo(r) > 0 {
			t.Errorf("%s %s: %+v", c.tool.Name, c.line, r)
		}
	}
}
