package exactlyonce

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
)

// records counts the committed records of both topics.
type records struct {
	mu     sync.Mutex
	copies map[string]map[string]int // by topic and value
}

func outputOf(instance, input string) string { return instance + " " + input }

// readRecords reads until the test ends. The client retries after errors, and a caller waits for the records it needs.
func readRecords(t *testing.T, c *cluster.Cluster) *records {
	r := &records{copies: map[string]map[string]int{InputTopic: {}, OutputTopic: {}}}
	client := c.Client(t, kgo.ConsumeTopics(InputTopic, OutputTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context()).EachRecord(r.add)
		}
	})
	return r
}

func (r *records) add(record *kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copies[record.Topic][string(record.Value)]++
}

func (r *records) has(topic, value string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.copies[topic][value] > 0
}

func (r *records) await(t *testing.T, topic, value string) {
	t.Helper()
	eventually.True(t, fmt.Sprintf("%q in %s", value, topic), func() bool { return r.has(topic, value) })
}

// compare returns an error unless the output consists of one record for each instance and input, and the given others.
func (r *records) compare(instances, others []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	surplus := maps.Clone(r.copies[OutputTopic])
	for _, value := range others {
		surplus[value]--
	}
	for input, count := range r.copies[InputTopic] {
		for _, instance := range instances {
			surplus[outputOf(instance, input)] -= count
		}
	}
	var missing, extra []string
	for _, value := range slices.Sorted(maps.Keys(surplus)) {
		if surplus[value] < 0 {
			missing = append(missing, value)
		} else if surplus[value] > 0 {
			extra = append(extra, value)
		}
	}
	if len(missing)+len(extra) > 0 {
		return fmt.Errorf("the exactly-once application's output lacks %q, and has extra copies of %q", missing, extra)
	}
	return nil
}
