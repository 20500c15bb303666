package brokertest

import (
	"bytes"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// AuditedNode is a node whose log a test reads.
type AuditedNode struct {
	*broker.Broker
	Log *SharedLog
	ID  string
}

// StartAudited starts a node on a disk in memory, and records its log.
func StartAudited(t *testing.T, props map[string]string) AuditedNode {
	t.Helper()
	maps.Copy(props, map[string]string{"log.dirs": "/data", "log.index.size.max.bytes": "1024",
		"offsets.topic.num.partitions": "1"})
	n := AuditedNode{Log: new(SharedLog), ID: "1"}
	if id, set := props["node.id"]; set {
		n.ID = id
	}
	n.Broker = must.Value(TryStart(t, broker.Options{FS: vfs.NewMem(), Properties: props,
		Logger: slog.New(slog.NewTextHandler(n.Log, nil))}))
	t.Cleanup(func() { Stop(t, n.Broker) })
	return n
}

var (
	auditLine = regexp.MustCompile(
		`(?m)^time=\S+ level=INFO msg="(.*?)" logger=tidemark.audit principal=User:ANONYMOUS api=\w+ client=127.0.0.1 (.*)$`)
	varying = regexp.MustCompile(`(topic_id|rescue_until)=\S+`)
)

// Changes returns the lines of the audit log, without the common fields.
func (n AuditedNode) Changes() (lines []string) {
	for _, m := range auditLine.FindAllStringSubmatch(n.Log.String(), -1) {
		lines = append(lines, m[1]+": "+varying.ReplaceAllString(m[2], "$1"))
	}
	return lines
}

// StartLogged starts a broker on a directory and returns what it has logged up to the end of its start.
func StartLogged(t *testing.T, o broker.Options) (b *broker.Broker, logged string) {
	t.Helper()
	var log bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	if o.Properties == nil {
		o.Properties = map[string]string{}
	}
	o.Properties["listeners"], o.Properties["tidemark.admin.listener"] = "PLAINTEXT://127.0.0.1:0", ""
	b, err := TryStart(t, o)
	if err != nil {
		t.Fatal(err)
	}
	Stop(t, b) // nothing writes to the log any more
	return b, log.String()
}

// CancelAt is a log that calls cancel at a line with some text.
type CancelAt struct {
	Text   string
	Cancel func()
}

func (c CancelAt) Write(line []byte) (int, error) {
	if strings.Contains(string(line), c.Text) {
		c.Cancel()
	}
	return len(line), nil
}

// SharedLog collects log lines, and is safe for concurrent use.
type SharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *SharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *SharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
