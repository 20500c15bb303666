//go:build linux && oracle

package bench

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/human"
	"tidemark/internal/offline/backup"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

var backupFlag = flag.String("backup-mb", "224,2240", "`sizes` of the topics to back up, in MB")

const backupTopic = "orders"

// BenchmarkBackup compares "backup create" with kcat, which writes the same records to a file.
//
//	make bench-kafka ONLY=Backup BENCHFLAGS="-backup-mb 224"
func BenchmarkBackup(b *testing.B) {
	s := newSession(b)
	if !s.wants("backup") {
		return
	}
	baseline, sizes := kcatVersion(b), strings.Split(*backupFlag, ",")
	s.steps, s.planned = len(sizes)+1, 5*time.Minute
	table := "| run | CPU, s | ÷ kcat | transferred | ÷ kcat | peak memory | ÷ kcat |\n" +
		"|---|---:|---:|---:|---:|---:|---:|\n"
	for _, size := range sizes {
		mb, err := strconv.ParseInt(size, 10, 64)
		s.check(err)
		s.withBackupSource(8, func(source *backupSource) {
			for source.transferred.Load() < mb*1e6 {
				source.produce(500)
			}
			table += source.compare(fmt.Sprintf("%d MB, full", mb))
			source.produce(source.end / 100)
			table += source.compare(fmt.Sprintf("%d MB, 1%% new", mb))
		})
	}
	s.withBackupSource(1000, func(source *backupSource) {
		source.produce(1)
		table += source.compare("1,000 partitions with one record each, full")
		table += source.compare("1,000 partitions, idle")
		source.produce(1)
		table += source.compare("1,000 partitions, one new record in each")
	})
	s.publish("backup", fmt.Sprintf("%s\nThe baseline is %s.\n", table, baseline))
}

// backupSource is a broker with one topic, whose partitions all have the same number of records.
type backupSource struct {
	*session
	dir, addr   string
	transferred byteCounter
	client      *kgo.Client
	rng         *rand.Rand
	partitions  int64
	copied, end int64 // offsets in each partition
}

func (s *session) withBackupSource(partitions int64, use func(*backupSource)) {
	s.step++
	dir, err := workDir(true)
	s.check(err)
	defer os.RemoveAll(dir)
	proxy, err := net.Listen("tcp", loopback(0))
	s.check(err)
	defer proxy.Close()
	source := &backupSource{session: s, dir: dir, addr: proxy.Addr().String(), partitions: partitions,
		rng: rand.New(rand.NewPCG(1, 1))}
	broker, addr := s.startTidemark(filepath.Join(dir, "data"),
		map[string]string{"advertised.listeners": "PLAINTEXT://" + source.addr, "tidemark.scrub.interval.ms": "0"})
	defer broker.Kill(s.b)
	go source.transferred.forward(proxy, addr)
	source.client, err = kgo.NewClient(kgo.SeedBrokers(source.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(16<<10), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMaxAge(time.Hour), kgo.DisableClientMetrics(), kgo.RequestTimeoutOverhead(proc.Timeout))
	s.check(err)
	defer source.client.Close()
	_, err = kadm.NewClient(source.client).CreateTopic(s.ctx, int32(partitions), 1, nil, backupTopic)
	s.check(err)
	use(source)
}

// produce adds n records to each partition.
func (s *backupSource) produce(n int64) {
	records := make([]*kgo.Record, n*s.partitions)
	for i := range records {
		records[i] = &kgo.Record{Topic: backupTopic, Partition: int32(int64(i) / n),
			Key: fmt.Append(nil, orderPrefix, s.rng.Uint32()), Value: words(s.rng, 250)}
	}
	s.check(s.client.ProduceSync(s.ctx, records...).FirstErr())
	s.end += n
}

// compare lets both programs copy the new records, and returns a row of the table.
func (s *backupSource) compare(name string) string {
	s.say("%s", name)
	dir := backup.Dir{FS: vfs.OS(), Path: filepath.Join(s.dir, "backup")}
	own, _ := s.run(proc.Tidemark(s.b), "backup", "create", "--bootstrap-server", s.addr, dir.Path)
	kcat, lines := s.run("kcat", "-C", "-b", s.addr, "-t", backupTopic, "-o", fmt.Sprint(s.copied), "-e", "-q",
		"-X", "check.crcs=true", "-f", `%p\t%o\t%T\t%k\t%s\n`)
	if want := (s.end - s.copied) * s.partitions; lines != want {
		s.b.Fatalf("kcat has written %d records, want %d", lines, want)
	}
	s.checkLastPoint(dir)
	s.copied = s.end
	return fmt.Sprintf("| %s | %s | **%s** | %s | **%s** | %s | **%s** |\n", name,
		number(own.cpu.Seconds()), number(own.cpu.Seconds()/kcat.cpu.Seconds()),
		human.FormatBytes(own.readBytes), number(float64(own.readBytes)/float64(kcat.readBytes)),
		human.FormatBytes(own.peakBytes), number(float64(own.peakBytes)/float64(kcat.peakBytes)))
}

func (s *backupSource) checkLastPoint(dir backup.Dir) {
	runTool(s.b, exec.Command(proc.Tidemark(s.b), "backup", "verify", dir.Path))
	numbers, err := dir.Points()
	s.check(err)
	point, err := dir.Read(numbers[len(numbers)-1])
	s.check(err)
	var records int64
	for _, p := range point.Topics[0].Partitions {
		records += p.End - p.Start
	}
	if want := s.end * s.partitions; records != want {
		s.b.Fatalf("the backup has %d records, want %d", records, want)
	}
}

// run returns the transferred bytes as readBytes. GNU time measures the memory, because Linux would count the peak of
// this process towards that of a direct child.
func (s *backupSource) run(command ...string) (_ usage, lines int64) {
	report, before := filepath.Join(s.dir, "peak"), s.transferred.Load()
	u, out := runToolExpecting(s.b, exec.Command("time", append([]string{"-f", "%M", "-o", report}, command...)...), 0)
	defer os.Remove(out)
	text, err := os.ReadFile(report)
	s.check(err)
	peakKiB, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	s.check(err)
	u.readBytes, u.peakBytes = s.transferred.Load()-before, peakKiB<<10
	output, err := os.Open(out)
	s.check(err)
	defer output.Close()
	for scanner := bufio.NewScanner(output); scanner.Scan(); {
		lines++
	}
	return u, lines
}

// byteCounter counts the bytes of a TCP proxy in both directions. The kernel's counters miss both Tidemark's splice
// calls and kcat's recvmsg calls.
type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

func (c *byteCounter) forward(l net.Listener, addr string) {
	relay := func(to, from net.Conn) {
		defer to.Close()
		// The wrapper hides WriteTo, which would use a small buffer. The client reports any error.
		_, _ = io.CopyBuffer(io.MultiWriter(c, to), struct{ io.Reader }{from}, make([]byte, 1<<20))
	}
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", addr)
		if err != nil {
			client.Close()
			continue
		}
		go relay(server, client)
		go relay(client, server)
	}
}
