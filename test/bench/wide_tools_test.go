//go:build linux && oracle

package bench

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark"
	"tidemark/internal/human"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

var inputsFlag = flag.String("inputs", "", "absolute `directory` that keeps the inputs of WideTools for later runs")

const toolsMiddle = base + hour/2

// BenchmarkWideTools measures the commands, the web UI and the Go library on inputs of two sizes. -cases matches
// "SHAPE: COMMAND", and -alone skips the peers.
//
//	make bench-wide ONLY=Tools BENCHFLAGS="-alone -cases 'segments: log'"
func BenchmarkWideTools(b *testing.B) {
	s := &session{b: b, ctx: interrupt()}
	defer s.end()
	fmt.Print("| shape | case | CPU, ms | ten times the input | growth | reads | growth | peak memory | growth " +
		"| peer's CPU, ms | ÷ peer |\n|---|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	for _, shape := range toolShapes {
		cases := slices.DeleteFunc(slices.Clone(toolCases), func(c toolCase) bool {
			return !c.runsOn(shape) || !s.wants(shape.name+": "+c.command)
		})
		if len(cases) == 0 {
			continue
		}
		small := map[toolCase]toolCost{}
		s.measureTools(shape, 1, cases, func(c toolCase, cost toolCost) { small[c] = cost })
		s.measureTools(shape, 10, cases, func(c toolCase, cost toolCost) {
			fmt.Printf("| %s | `%s` | %s |\n", shape.name, c.command, cost.cells(small[c]))
		})
	}
}

func (c toolCase) runsOn(shape toolShape) bool {
	return c.shapes == "" && shape.brokers == 1 || slices.Contains(strings.Split(c.shapes, "|"), shape.name)
}

// toolCost is what a command and the brokers have used together.
type toolCost struct {
	usage
	peerCPU time.Duration
	failed  bool
}

func (c toolCost) cells(small toolCost) string {
	if c.failed || small.failed {
		return "failed" + strings.Repeat(" |", 8)
	}
	millis := func(d time.Duration) string { return number(d.Seconds() * 1000) }
	ratio := func(a, b int64) string { return number(float64(a) / float64(b)) }
	cells := []string{millis(small.cpu), millis(c.cpu), ratio(int64(c.cpu), int64(small.cpu)),
		human.FormatBytes(c.readBytes), ratio(c.readBytes, small.readBytes),
		human.FormatBytes(c.peakBytes), ratio(c.peakBytes, small.peakBytes), "", ""}
	if c.peerCPU > 0 {
		cells[7], cells[8] = millis(c.peerCPU), ratio(int64(c.cpu), int64(c.peerCPU))
	}
	return strings.Join(cells, " | ")
}

// toolInput is a shape at one size.
type toolInput struct {
	*session
	root    string // holds the log directories, and whatever the commands write
	size    int    // the number of brokers
	brokers []*proc.Process
	addr    string
	admin   string

	// These are used by the fill.
	rng     *rand.Rand
	wire    *wire
	clients []*kgo.Client
}

func (s *session) measureTools(shape toolShape, scale int, cases []toolCase, note func(toolCase, toolCost)) {
	root, err := workDir(false)
	s.check(err)
	defer os.RemoveAll(root)
	in := &toolInput{session: s, root: root, size: shape.brokers}
	defer in.stop()
	in.load(shape, scale)
	for _, c := range cases {
		s.check(s.ctx.Err())
		cost, err := in.measure(c.command, in.ownCommand)
		if err == nil && c.peer != "" && scale > 1 && !*aloneFlag {
			cost.peerCPU, err = in.measurePeer(c)
		}
		if cost.failed = err != nil; cost.failed {
			s.b.Errorf("%s at scale %d: %s: %v", shape.name, scale, c.command, err)
			fmt.Fprintf(os.Stderr, "%s: %s: %v\n", shape.name, c.command, err) // go test cuts a long log short
		}
		note(c, cost)
	}
}

// load writes the log directories, or copies them from -inputs. A cluster is always new, because its metadata holds
// the ports.
func (in *toolInput) load(shape toolShape, scale int) {
	saved := filepath.Join(*inputsFlag, fmt.Sprint(shape.name, "-", scale))
	saves := *inputsFlag != "" && in.size == 1
	if _, err := os.Stat(saved); err == nil && saves {
		in.copyDir(saved, in.dir())
		return
	}
	in.start()
	in.fill(shape, scale)
	if in.size == 1 {
		in.stop()
	}
	if saves {
		in.check(os.MkdirAll(*inputsFlag, 0o755))
		in.copyDir(in.dir(), saved)
	}
}

func (in *toolInput) dir() string { return filepath.Join(in.root, "1") }

// copyDir keeps the times of the files, on which the verification records depend.
func (in *toolInput) copyDir(from, to string) string {
	in.check(exec.Command("cp", "-a", from, to).Run())
	return to
}

// start starts the brokers unless they are running.
func (in *toolInput) start() {
	if in.brokers != nil {
		return
	}
	ports := proc.FreePorts(in.b, 2+in.size)
	in.admin, in.addr = loopback(ports[1]), loopback(ports[2])
	for i, port := range ports[2:] {
		id, admin, role := strconv.Itoa(i+1), "", "--join"
		if i == 0 {
			admin, role = in.admin, "--controller"
		}
		args := []string{"serve", "--data", filepath.Join(in.root, id), "--listen", loopback(port), "--log-level", "warn"}
		for _, setting := range []string{"node.id=" + id, "tidemark.admin.listener=" + admin,
			"tidemark.scrub.interval.ms=0", "log.cleaner.backoff.ms=1000", "group.initial.rebalance.delay.ms=0"} {
			args = append(args, "--set", setting)
		}
		if in.size > 1 {
			args = append(args, role, loopback(ports[0]))
		}
		broker := proc.Start(in.b, "tidemark", proc.Tidemark(in.b), args...)
		in.brokers = append(in.brokers, broker)
		broker.WaitListening(in.b, loopback(port))
		oracle.WaitReady(in.b, broker, loopback(port))
	}
}

func (in *toolInput) stop() {
	for _, broker := range in.brokers {
		if in.size > 1 { // the others would wait for the controller
			broker.Kill(in.b)
		} else if status := broker.Stop(in.b); status != 0 {
			in.b.Errorf("the broker has ended with status %d:\n%s", status, broker.Log())
		}
	}
	in.brokers = nil
}

var placeholder = regexp.MustCompile(`\$([A-Z]+|\*\.[a-z]+)`)

// expand returns the words of a command line, and prepares what its placeholders stand for.
func (in *toolInput) expand(line string) (words []string) {
	line = placeholder.ReplaceAllStringFunc(line, in.prepare)
	for word := range strings.FieldsSeq(line) {
		if strings.HasSuffix(word, "*") {
			words = append(words, in.glob("", word)...)
		} else {
			words = append(words, word)
		}
	}
	return words
}

func (in *toolInput) scratch(name string) string { return filepath.Join(in.root, "scratch", name) }

func (in *toolInput) prepare(placeholder string) string {
	switch placeholder {
	case "$DIR":
		return in.dir()
	case "$COPY":
		return in.copyDir(in.dir(), in.scratch("copy"))
	case "$BARE":
		dir := in.prepare("$COPY")
		for _, name := range slices.Concat(in.glob(dir, "t-*/*index"), in.glob(dir, "t-*/*.snapshot")) {
			in.check(os.Remove(name))
		}
		return dir
	case "$OUT":
		return in.scratch("out")
	case "$MIDDLE":
		return fmt.Sprint(toolsMiddle)
	case "$*.log", "$*.index", "$*.timeindex":
		return strings.Join(in.glob(in.dir(), "t-0/"+placeholder[1:]), ",")
	}
	in.start()
	switch placeholder {
	case "$ADDR":
		return in.addr
	case "$SERVER":
		return "--bootstrap-server " + in.addr
	case "$ADMIN":
		return in.admin
	case "$RECORDS":
		_, records := in.sizeOfTopic()
		return fmt.Sprint(records)
	case "$EMPTY":
		partitions, _ := in.sizeOfTopic()
		in.create("empty", partitions)
		return "empty"
	case "$BACKUP":
		dir := filepath.Join(in.root, "backup")
		if _, err := os.Stat(dir); err != nil {
			runTool(in.b, exec.Command(proc.Tidemark(in.b), "backup", "create", "--bootstrap-server", in.addr, dir))
		}
		return dir
	}
	in.b.Fatalf("unknown placeholder %s", placeholder)
	return ""
}

func (in *toolInput) glob(dir, pattern string) []string {
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	in.check(err)
	return names
}

func (in *toolInput) sizeOfTopic() (partitions int, offsets int64) {
	admin := kadm.NewClient(in.client())
	defer admin.Close()
	starts, errStarts := admin.ListStartOffsets(in.ctx, "t")
	ends, errEnds := admin.ListEndOffsets(in.ctx, "t")
	in.check(errors.Join(errStarts, errEnds, starts.Error(), ends.Error()))
	for p, end := range ends["t"] {
		offsets += end.Offset - starts["t"][p].Offset
	}
	return len(ends["t"]), offsets
}

func (in *toolInput) ownCommand(words []string) []string {
	if strings.HasPrefix(words[0], "http:") {
		return []string{"curl", "--fail", "--silent", "--show-error", "--noproxy", "*", words[0]}
	}
	return append([]string{proc.Tidemark(in.b)}, words...)
}

func (in *toolInput) measurePeer(c toolCase) (time.Duration, error) {
	line, command := c.peer, func(words []string) []string { return words }
	if c.peer == sameTool {
		line, command = c.command, func(words []string) []string {
			return oracle.Get(in.b, oracle.Version).PlainTool(words[0], words[1:]...).Args
		}
	}
	cost, err := in.measure(line, command)
	return cost.cpu, err
}

// measure runs a command line once. The memory of a broker is how far it rises above its level before the command.
func (in *toolInput) measure(line string, command func(words []string) []string) (cost toolCost, err error) {
	if use := libraryCases[line]; use != nil {
		cost.usage = in.during([]int{os.Getpid()}, func() { err = in.useLibrary(use) })
		return cost, err
	}
	in.check(os.Mkdir(in.scratch(""), 0o755))
	defer os.RemoveAll(in.scratch(""))
	args := command(in.expand(line))
	var pids []int
	for _, broker := range in.brokers {
		pids = append(pids, broker.PID())
	}
	var own usage
	cost.usage = in.during(pids, func() { own, err = runUnderTime(in.scratch("output"), args) })
	cost.cpu += own.cpu
	cost.readBytes += own.readBytes
	cost.peakBytes += own.peakBytes
	return cost, err
}

func (in *toolInput) useLibrary(use func(*tidemark.Log) error) error {
	store, err := tidemark.OpenReadOnly(in.dir(), tidemark.Options{})
	if err != nil {
		return err
	}
	defer store.Close()
	partitions, err := store.Partitions()
	for _, p := range partitions {
		if p.Topic != "t" {
			continue
		}
		log, err := store.Log(p.Topic, p.Number)
		if err == nil {
			err = use(log)
		}
		if err != nil {
			return err
		}
	}
	return err
}

// during returns what some processes use for a piece of work, including what they finish in the background.
func (in *toolInput) during(pids []int, work func()) (u usage) {
	debug.FreeOSMemory()
	before, level := in.awaitIdle(pids), int64(0)
	for _, pid := range pids {
		in.check(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)) // resets the peak
		level += in.peakOf(pid)
	}
	work()
	after := in.awaitIdle(pids)
	for _, pid := range pids {
		u.peakBytes += in.peakOf(pid)
	}
	return usage{cpu: after.cpu - before.cpu, readBytes: after.readBytes - before.readBytes,
		peakBytes: max(u.peakBytes-level, 0)}
}

func (in *toolInput) peakOf(pid int) int64 {
	kib, err := statusKiB(pid, "VmHWM")
	in.check(err)
	return kib << 10
}

// awaitIdle returns the sum of the counters of some processes, once they use less than a tenth of a core.
func (in *toolInput) awaitIdle(pids []int) (sum counters) {
	const window = 30 * time.Millisecond
	for len(pids) > 0 {
		in.check(in.ctx.Err())
		last := sum
		sum = counters{}
		for _, pid := range pids {
			c, err := readCounters(pid)
			in.check(err)
			sum.cpu += c.cpu
			sum.readBytes += c.readBytes
		}
		if last.cpu > 0 && sum.cpu-last.cpu < window/10 {
			break
		}
		time.Sleep(window)
	}
	return sum
}

// runUnderTime runs a command with its output in a file. GNU time measures the memory, because Linux would count the
// peak of this process towards that of a direct child.
func runUnderTime(output string, args []string) (u usage, err error) {
	out, err := os.Create(output)
	if err != nil {
		return u, err
	}
	defer out.Close()
	var stderr strings.Builder
	cmd := exec.Command("time", append([]string{"--format", "%M", "--output", output + ".peak"}, args...)...)
	cmd.Stdout, cmd.Stderr = out, &stderr
	before, errBefore := readCounters(os.Getpid()) // Linux adds the reads of a child that has ended to its parent's
	// The exit status of why is 1 if it has a finding, such as a lagging group.
	if err := cmd.Run(); err != nil && (args[1] != "why" || cmd.ProcessState.ExitCode() != 1) {
		text, _ := os.ReadFile(output)
		return u, fmt.Errorf("%w\n%s", err, proc.Tail(cmp.Or(stderr.String(), string(text)), 20))
	}
	after, errAfter := readCounters(os.Getpid())
	text, errPeak := os.ReadFile(output + ".peak")
	words := strings.Fields("0 " + string(text)) // a line about the exit status may come first
	kib, errNumber := strconv.ParseInt(words[len(words)-1], 10, 64)
	return usage{cpu: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), peakBytes: kib << 10,
		readBytes: after.readBytes - before.readBytes}, errors.Join(errBefore, errAfter, errPeak, errNumber)
}
