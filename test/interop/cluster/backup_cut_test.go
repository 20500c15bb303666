//go:build oracle

package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/offline/backup"
	"tidemark/test/harness/backuptest"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	cutTopic                             = "transfers"
	cutPartitions, cutProducers, cutRuns = 2000, 32, 4
)

// BenchmarkBackupCut shows how many passes a backup needs while producers commit as fast as they can. Each transaction
// writes to a partition of its producer and to a random one.
func BenchmarkBackupCut(b *testing.B) {
	for _, setup := range []struct {
		program cluster.Program
		nodes   int
	}{{cluster.Go, 1}, {cluster.Go, 3}, {cluster.Java, 1}} {
		b.Run(fmt.Sprintf("%s-nodes=%d", setup.program, setup.nodes), func(b *testing.B) {
			c := cluster.Start(b, cluster.Options{Combined: slices.Repeat([]cluster.Program{setup.program}, setup.nodes),
				Measured: true, Settings: map[string]string{"transaction.state.log.replication.factor": fmt.Sprint(setup.nodes)}})
			replicas := make([][]int32, cutPartitions)
			for i := range replicas {
				for n := range setup.nodes {
					replicas[i] = append(replicas[i], int32((i+n)%setup.nodes+1))
				}
			}
			c.CreateTopic(b, cutTopic, nil, replicas...)
			dir := backup.Dir{FS: vfs.OS(), Path: b.TempDir()}
			for i, requests := range []*kversion.Versions{kversion.V3_7_0(), kversion.Stable()} {
				b.Run(fmt.Sprint("version=", i+1), func(b *testing.B) { measureCuts(b, c, dir, requests) })
			}
		})
	}
}

func measureCuts(b *testing.B, c *cluster.Cluster, dir backup.Dir, requests *kversion.Versions) {
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var ended atomic.Int64
	for id := range int32(cutProducers) {
		client := c.Client(b, kgo.TransactionalID(fmt.Sprint(b.Name(), id)), kgo.MaxVersions(requests),
			kgo.DefaultProduceTopic(cutTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		running.Go(func() {
			for ; ctx.Err() == nil; ended.Add(1) {
				if err := transfer(b.Context(), client, id); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	for ended.Load() < cutPartitions && !b.Failed() {
		time.Sleep(100 * time.Millisecond)
	}
	var points, passes []int
	began, before := time.Now(), ended.Load()
	for range cutRuns {
		var summary struct{ Point, Passes int }
		r := c.Tidemark(b, "backup", "create", "--bootstrap-server", c.Brokers[0].Addr, "--json", dir.Path)
		if r.Exit != 0 {
			b.Fatalf("%+v", r)
		}
		must.Succeed(b, json.Unmarshal([]byte(r.Stdout), &summary))
		points, passes = append(points, summary.Point), append(passes, summary.Passes)
	}
	seconds := time.Since(began).Seconds()
	b.ReportMetric(float64(ended.Load()-before)/seconds, "transactions/s")
	b.ReportMetric(seconds/cutRuns, "s/backup")
	b.ReportMetric(float64(slices.Max(passes)), "max-passes")
	stop()
	for _, point := range points {
		checkTransfers(b, backuptest.Committed(b, dir, point, cutTopic))
	}
}

func transfer(ctx context.Context, client *kgo.Client, own int32) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	commit := rand.N(10) > 0
	key, value := fmt.Append(nil, rand.Uint64()), fmt.Append(nil, commit)
	if err := client.ProduceSync(ctx, &kgo.Record{Partition: own, Key: key, Value: value},
		&kgo.Record{Partition: rand.Int32N(cutPartitions), Key: key, Value: value}).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

func checkTransfers(b *testing.B, records []backuptest.Record) {
	counts := map[string]int{}
	for _, r := range records {
		counts[r.Key]++
	}
	for _, r := range records {
		if counts[r.Key] != 2 || r.Value != "true" {
			b.Fatalf("a restore point has %d of 2 records of transaction %s (committed: %s)", counts[r.Key], r.Key, r.Value)
		}
	}
	if len(counts) < cutPartitions/2 {
		b.Fatalf("a restore point has only %d transactions", len(counts))
	}
}
