package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/offline/schemas"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestSearchFindsWhatThePageShows(t *testing.T) {
	log, registry := newLog(t, 0), newLog(t, 0)
	add(t, registry, `{"keytype":"SCHEMA","subject":"t-value","version":1,"magic":1}`,
		`{"subject":"t-value","version":1,"id":1,"schema":"\"long\""}`)
	add(t, log, "k1", "#a a+b (x)")
	add(t, log, "k12", `#b {"id":7}`)
	add(t, log, "#c", "\x00\x00\x00\x00\x01\x54")
	add(t, log, "#d", "\xde\xad\xbe")
	add(t, log, "k2", "#e "+strings.Repeat(".", 500)+"far")
	n := nodeOf(&log.Reader)
	n.logs[schemas.Topic] = []*commitlog.Reader{&registry.Reader}
	s := n.site()
	for terms, want := range map[string]string{
		"key=k1": "#a #b", "key=^k1$": "#a", "key=k1&text=id": "#b", "text=a%2Bb+(x)": "#a", "text=k12": "#b",
		"text=42": "#c", "text=de+ad+be": "#d", "text=far": "#e", "text=" + url.QueryEscape(`"id": 7`): "#b",
		"text=a.b": "", "text=a.b&regexp=1": "#a", "text=%3Cu+a": "#a #b #c #d #e", "text=6b+31": "",
		fmt.Sprint("key=k&from=", began+1000, "&to=", began+4000): "#b",
	} {
		if got, _ := follow(t, s, "topic=t&"+terms); strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", terms, got, want)
		}
	}
	visit(t, s, "topic=t&text=ad+be", 200, "Search for those")
	visit(t, s, "topic=t&key=(", 400, "Nothing was searched")
	visit(t, s, "topic=t&key=.{999}", 400, "too large")
}

func TestSearchResumesWhereItPaused(t *testing.T) {
	values := map[int64][]string{}
	var logs []*commitlog.Reader
	for range 3 {
		log := newLog(t, 0)
		for second := range int64(60) {
			addBatch(t, log, values, 0, second, 59-second)
		}
		logs = append(logs, &log.Reader)
	}
	s := nodeOf(logs...).site()
	visit(t, s, "topic=t&text=%231", 200, "is not complete", "<progress", "Continue")
	want := slices.Concat(values[1], valuesOf(values, 10, 20))
	slices.Sort(want)
	if got, _ := follow(t, s, "topic=t&text=%231"); !slices.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func TestSearchInterruptsASlowExpression(t *testing.T) {
	log := newLog(t, 0)
	add(t, log, "", "#a "+strings.Repeat("x", 25_000)+"!")
	add(t, log, "", "#b xx")
	o := nodeOf(&log.Reader).options(1)
	var checks atomic.Int64
	o.Clock = func() time.Time { return now().Add(time.Duration(checks.Add(1)) * matchTime / 4) }
	s, query := NewSite(o), "topic=t&regexp=1&text="+url.QueryEscape(`x{2}$`)
	visit(t, s, query, 200, "offset 0 was not searched")
	if got, _ := follow(t, s, query); !slices.Equal(got, []string{"#b"}) {
		t.Errorf("the search continues with %v", got)
	}
	visit(t, s, query+"&invert=1", 200, "offset 0 was not searched", "-#a")
	visit(t, s, "topic=t&text=x!", 200, "#a", "-was not searched")
	visit(t, nodeOf(&log.Reader).site(), "topic=t&regexp=1&text=x.!", 200, "xx!", "-was not searched")
}

func TestCommandsAreNeverShortened(t *testing.T) {
	got := adviceLines("Run:\n  tidemark a\n  tidemark " + strings.Repeat("b", maxSentence))
	if len(got) != 3 || got[0].Command || got[1] != (adviceLine{"tidemark a", true}) || got[2].Command {
		t.Errorf("got %+v", got)
	}
}

func TestSearchLeavesASlotForOtherViews(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	must.Succeed(t, s.withSearchSlot(t.Context(), func(context.Context) error {
		if s.searching.TryAcquire(1) {
			t.Error("a second search may read")
		}
		visit(t, s, "topic=t&show=records", 200, "value 2.")
		return nil
	}))
}

func TestGoToAnOffset(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	visit(t, s, "topic=t", 200, `name="offset"`)
	visit(t, s, "topic=t&partition=0&offset=2", 200, "value 2.", "-value 1.", "-has not reached")
	visit(t, s, "topic=t&partition=0&offset=3", 200, "has not reached offset 3")
}

func TestIndentedJSON(t *testing.T) {
	log := newLog(t, 0)
	add(t, log, "", `{"z":12345678901234567890.10,"a":[1e400]}`)
	add(t, log, "", strings.Repeat("[", 5000)+strings.Repeat("]", 5000))
	s := nodeOf(&log.Reader).site()
	visit(t, s, "topic=t&show=record&offset=0", 200,
		"{\n  &#34;z&#34;: 12345678901234567890.10,\n  &#34;a&#34;: [\n    1e400\n  ]\n}")
	visit(t, s, "topic=t&show=record&offset=1", 200, "[[[[", "-indented")
	visit(t, s, "topic=t&offset=0", 200, "-indented")
}

func TestResetCommand(t *testing.T) {
	n := nodeOf(&newLog(t, 3).Reader)
	n.positions = []Position{{"it's", 0, 1}}
	at := fmt.Sprint("topic=t&at=", began)
	visit(t, n.site(), at, 200, ` --group &#39;it&#39;\&#39;&#39;s&#39; --topic t --reset-offsets --to-datetime `+
		"2026-09-21T14:13:20.000Z</pre>")
	visit(t, n.site(), at+"&partition=0&reset=g&zone=America/St_Johns", 200, " --group g --topic t:0 ",
		"2026-09-21T11:43:20.000-02:30</pre>")
	visit(t, n.site(), at+"&reset=a%0Ab", 200, "control characters", "-kafka-consumer-groups")
}

func TestDeletionNamesItsPartition(t *testing.T) {
	later, b := newLog(t, 0), record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(began+600_000, nil, nil, nil))
	_, err := later.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
	must.Succeed(t, err)
	visit(t, nodeOf(&newLog(t, 3).Reader, &later.Reader).site(), "topic=t", 200, "in partition 0 only")
}
