package clients

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// Request is a request to a driver. Do selects the operation, which determines the other fields.
type Request struct {
	Do            string   `json:"do"`
	ID            string   `json:"id,omitempty"` // identifies a producer or consumer
	Topic         string   `json:"topic,omitempty"`
	Partitions    int      `json:"partitions,omitempty"`
	Partition     int      `json:"partition"`
	Values        []string `json:"values,omitempty"`
	Times         []int64  `json:"times,omitempty"` // record timestamps in ms; the default is now
	Codec         string   `json:"codec,omitempty"`
	Idempotent    bool     `json:"idempotent,omitempty"`
	Transactional string   `json:"transactional,omitempty"`
	Commit        bool     `json:"commit,omitempty"` // commit the transaction instead of aborting it
	Group         string   `json:"group,omitempty"`
	Topics        []string `json:"topics,omitempty"`
	Pattern       string   `json:"pattern,omitempty"`
	Protocol      string   `json:"protocol,omitempty"`
	Assignor      string   `json:"assignor,omitempty"`
	Instance      string   `json:"instance,omitempty"`
	Committed     bool     `json:"committed,omitempty"` // reads committed records only
	Offset        int64    `json:"offset,omitempty"`
	Time          int64    `json:"time,omitempty"`     // milliseconds
	From          string   `json:"from,omitempty"`     // the topic that is copied
	Count         int      `json:"count,omitempty"`    // number of records to copy, or that a Stream may have pending
	Interval      int64    `json:"interval,omitempty"` // milliseconds between the records of a [Stream]
	Login         *Login   `json:"login,omitempty"`
}

// Response is the response to a request.
type Response struct {
	Error    string
	Version  string
	Topics   []string
	Records  []Record
	Assigned []string // "topic-partition"; nil if the client does not report them
	Offset   int64

	Acks     []Ack
	Failures []Failure
}

// Record is a record that a consumer has read.
type Record struct {
	Topic     string
	Partition int32
	Offset    int64
	Value     string
}

// Driver is a process that runs a client. It handles one request at a time, each a line of JSON.
type Driver struct {
	name    string
	cmd     *exec.Cmd
	stdin   io.WriteCloser
	lines   chan []byte // closed when the driver's output ends
	logPath string      // what it writes to standard error
}

// StartDriver starts the program of a client. It ends with the test, or when its standard input is closed.
func StartDriver(t *testing.T, name string, cmd *exec.Cmd) *Driver {
	t.Helper()
	d := &Driver{name: name, cmd: cmd, lines: make(chan []byte), logPath: filepath.Join(t.TempDir(), "stderr")}
	log, err := os.Create(d.logPath)
	must.Succeed(t, err)
	defer log.Close()
	cmd.Stderr = log
	if d.stdin, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	must.Succeed(t, err)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	over := make(chan struct{})
	go d.read(stdout, over)
	t.Cleanup(func() {
		d.stdin.Close()
		timer := time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() })
		close(over)
		for range d.lines {
		}
		_ = cmd.Wait() // the exit status is irrelevant once all responses have arrived
		timer.Stop()
	})
	return d
}

func (d *Driver) read(stdout io.Reader, over <-chan struct{}) {
	defer close(d.lines)
	scanner := bufio.NewScanner(stdout)
	scanner.Buffer(nil, 16<<20)
	for scanner.Scan() {
		if line := scanner.Bytes(); len(line) > 0 && line[0] == '{' {
			select {
			case d.lines <- append([]byte(nil), line...):
			case <-over:
			}
		}
	}
}

// Try sends a request and returns the response, or the client's error.
func (d *Driver) Try(t *testing.T, r Request) (Response, error) {
	t.Helper()
	b, err := json.Marshal(r)
	must.Succeed(t, err)
	if _, err := d.stdin.Write(append(b, '\n')); err != nil {
		t.Fatalf("%s: %+v: %v; its log:\n%s", d.name, r, err, d.log())
	}
	select {
	case line, ok := <-d.lines:
		if !ok {
			t.Fatalf("%s ended at %s; its log:\n%s", d.name, b, d.log())
		}
		var a Response
		if err := json.Unmarshal(line, &a); err != nil {
			t.Fatalf("%s: %s: %v: %s", d.name, b, err, line)
		}
		if a.Error != "" {
			return a, errors.New(a.Error)
		}
		return a, nil
	case <-time.After(proc.Timeout):
		_ = d.cmd.Process.Kill()
		t.Fatalf("%s does not answer %s within %v; its log:\n%s", d.name, b, proc.Timeout, d.log())
	}
	panic("not reached")
}

// Call is [Driver.Try] for requests that must succeed.
func (d *Driver) Call(t *testing.T, r Request) Response {
	t.Helper()
	a, err := d.Try(t, r)
	if err != nil {
		t.Fatalf("%s: %+v: %v; its log:\n%s", d.name, r, err, d.log())
	}
	return a
}

func (d *Driver) log() string {
	b, err := os.ReadFile(d.logPath)
	if err != nil {
		return err.Error()
	}
	return proc.Tail(string(b), 60)
}

// Login says how a driver connects its next producers and consumers.
type Login struct {
	Addr        string `json:"addr"`
	Protocol    string `json:"protocol"`
	CA          string `json:"ca,omitempty"`          // a PEM file
	Certificate string `json:"certificate,omitempty"` // a PEM file with the key and the certificate
	Mechanism   string `json:"mechanism,omitempty"`
	User        string `json:"user,omitempty"`
	// Secret is a password, the HMAC of a delegation token, a JWT, or the path of a keytab.
	Secret    string `json:"secret,omitempty"`
	Delegated bool   `json:"delegated,omitempty"`
	TokenURL  string `json:"tokenURL,omitempty"` // where clients that can do so get their JWT
	ClientID  string `json:"clientID,omitempty"`
	Service   string `json:"service,omitempty"` // the Kerberos service name
}

// PollUntil polls a consumer until the records that it has read satisfy a condition.
func (d *Driver) PollUntil(t *testing.T, id string, enough func(all []Record) bool) (all []Record) {
	t.Helper()
	for deadline := time.Now().Add(proc.Timeout); time.Now().Before(deadline); {
		all = append(all, d.Call(t, Request{Do: "poll", ID: id}).Records...)
		if enough(all) {
			return all
		}
	}
	t.Fatalf("consumer %s waits for more than %d records; its log:\n%s", id, len(all), d.log())
	return nil
}
