package differential

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

// This file allows for the fixes that Tidemark takes from later releases of Kafka, for its more specific errors, and
// for the changes in Kafka 4.4 that it does not follow.

// alignReleases removes the known differences from Kafka's and Tidemark's responses. req is Tidemark's request.
func (w *wireTest) alignReleases(t *testing.T, req kmsg.Request, trees [2]any) {
	kafka, _ := trees[0].(map[string]any)
	switch req := req.(type) {
	case *kmsg.EndTxnRequest: // Kafka 4.4.0 lacks the fix of 4.3.2 for KAFKA-20785
		isCommitAfterAbort := req.Version >= 5 && req.Commit && kafka["ErrorCode"] == jsonNumber(kerr.InvalidTxnState.Code)
		if !w.KafkaBefore("4.4") && isCommitAfterAbort && w.isPreviousEpoch(t, req.TransactionalID, req.ProducerEpoch) {
			kafka["ErrorCode"] = jsonNumber(kerr.ProducerFenced.Code)
		}
	case *kmsg.ProduceRequest:
		alignNegativeTimestamps(trees)
	case *kmsg.StreamsGroupHeartbeatRequest: // only Kafka 4.4 asks the members for task offsets
		if kafka != nil && !w.KafkaBefore("4.4") {
			kafka["TaskOffsetIntervalMillis"] = jsonNumber(0)
		}
	case *kmsg.DescribeConfigsRequest:
		if !w.KafkaBefore("4.4") {
			dropDefaultConfigs(trees)
		}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		w.alignAddedPartitions(trees)
	}
}

// alignNegativeTimestamps accepts Tidemark's specific error for a negative timestamp in a batch that is recompressed.
func alignNegativeTimestamps(trees [2]any) {
	kafka, tidemark := elements(trees[0], "Topics", "Partitions"), elements(trees[1], "Topics", "Partitions")
	for i := range min(len(kafka), len(tidemark)) {
		if kafka[i]["ErrorCode"] == jsonNumber(kerr.UnknownServerError.Code) &&
			tidemark[i]["ErrorCode"] == jsonNumber(kerr.InvalidTimestamp.Code) {
			kafka[i]["ErrorCode"] = tidemark[i]["ErrorCode"]
			kafka[i]["ErrorMessage"] = tidemark[i]["ErrorMessage"]
		}
	}
}

// dropDefaultConfigs leaves only the configs that are set, because later releases define more of them.
func dropDefaultConfigs(trees [2]any) {
	for _, tree := range trees {
		for _, resource := range elements(tree, "Resources") {
			configs, _ := resource["Configs"].([]any)
			resource["Configs"] = slices.DeleteFunc(configs, func(c any) bool {
				return c.(map[string]any)["Source"] == kmsg.ConfigSourceDefaultConfig.String()
			})
		}
	}
}

// alignAddedPartitions accepts that the later partitions of a topic start at 0 on only one side (KAFKA-20742). That can
// be either side, because they swap their directories. The same applies to all partitions of a recreated topic.
func (w *wireTest) alignAddedPartitions(trees [2]any) {
	sortBy := func(list any, field string) {
		all, _ := list.([]any)
		key := func(element any) string { return fmt.Sprint(element.(map[string]any)[field]) }
		slices.SortStableFunc(all, func(a, b any) int { return strings.Compare(key(a), key(b)) })
	}
	for _, tree := range trees { // the order must not depend on the offsets
		for _, group := range elements(tree, "Groups") {
			sortBy(group["Topics"], "Topic")
			for _, topic := range elements(group, "Topics") {
				sortBy(topic["Partitions"], "Partition")
			}
		}
	}
	topicsA, topicsB := elements(trees[0], "Groups", "Topics"), elements(trees[1], "Groups", "Topics")
	for t := range min(len(topicsA), len(topicsB)) {
		recreated := slices.Contains(w.recreated, fmt.Sprint(topicsA[t]["Topic"]))
		a, b := elements(topicsA[t], "Partitions"), elements(topicsB[t], "Partitions")
		for i := range min(len(a), len(b)) {
			added := w.KafkaBefore("4.4") && a[i]["Partition"] != jsonNumber(0)
			starts := fmt.Sprintf("%v %v", a[i]["StartOffset"], b[i]["StartOffset"])
			if (added || recreated) && (starts == "-1 0" || starts == "0 -1") {
				a[i]["StartOffset"], a[i]["Lag"] = b[i]["StartOffset"], b[i]["Lag"]
			}
		}
	}
}

// fencedRetry reports whether Kafka has fenced what may be the retry of an epoch bump. After a restart, only Tidemark
// recognizes it (KAFKA-20357).
func (w *wireTest) fencedRetry(t *testing.T, req kmsg.Request, kafka kmsg.Response) bool {
	response, ok := kafka.(*kmsg.InitProducerIDResponse)
	if !ok || response.ErrorCode != kerr.ProducerFenced.Code && response.ErrorCode != kerr.InvalidProducerEpoch.Code {
		return false
	}
	bump := req.(*kmsg.InitProducerIDRequest)
	return w.isPreviousEpoch(t, *bump.TransactionalID, bump.ProducerEpoch)
}

func (w *wireTest) isPreviousEpoch(t *testing.T, id string, epoch int16) bool {
	s := w.sides[1]
	return s.ask(t, describeTxn(id)(s)).(*kmsg.DescribeTransactionsResponse).TransactionStates[0].ProducerEpoch == epoch+1
}

// askRetrying retries a batch that Tidemark has rejected because its partition is empty (KAFKA-15591).
func (s *side) askRetrying(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	response := s.ask(t, req)
	if r, ok := response.(*kmsg.ProduceResponse); ok && len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 &&
		s.Name == "Tidemark" && producedCode(r) == kerr.NotEnoughReplicas.Code && req.GetVersion() >= 3 &&
		record.Batch(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records).BaseSequence() > 0 {
		return s.ask(t, req)
	}
	return response
}

func jsonNumber(n int16) json.Number { return json.Number(fmt.Sprint(n)) }

// elements returns the objects at the end of a path of nested lists.
func elements(tree any, path ...string) (all []map[string]any) {
	object, _ := tree.(map[string]any)
	if len(path) == 0 {
		return []map[string]any{object}
	}
	list, _ := object[path[0]].([]any)
	for _, element := range list {
		all = append(all, elements(element, path[1:]...)...)
	}
	return all
}
