package producer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
)

// deliver sends records, and reports the outcome of each. The library does the retries. deliver adds two rules of
// Kafka's producer: waiting for a broker that is down uses up no retry, and a rejected batch fails only its records.
func (s *sender) deliver(ctx context.Context, records []timedRecord) error {
	deadline := time.Now().Add(s.deliveryTimeout)
	var lost int64
	for tries := 1; len(records) > 0; tries++ {
		b, err := s.batcherFor(records)
		if err != nil {
			return s.allFailed(records, cli.AsFailure(err))
		}
		results, trouble := b.produce(ctx, s.topic, records, time.Until(deadline))
		stalled := b.isClosed()
		if !stalled && slices.ContainsFunc(results, s.needsNewBatcher) {
			b.client.Close()
		}
		s.warnOfLostRequests(trouble)
		lost += trouble.lost
		// The library starts a new producer epoch after a failure, so the broker would not recognize a duplicate.
		mayResend := lost == 0 || !s.conf.Idempotent && lost <= s.conf.Int("retries")
		var again, rejected failedRecords
		for i, r := range results {
			records[i].partition = r.partition
			switch {
			case r.err == nil:
				s.reportDelivered(records[i], r.position)
			case mayResend && isRejection(r.err):
				rejected = append(rejected, failedRecord{records[i], r.err})
			case errors.Is(r.err, kgo.ErrClientClosed), mayResend && s.isOutage(r.err, trouble):
				again = append(again, failedRecord{records[i], r.err})
			default:
				err = cmp.Or(err, s.reportFailed(records[i], s.failure(r.err, trouble)))
			}
		}
		if err = cmp.Or(err, s.narrowDown(ctx, rejected)); err != nil || len(again) == 0 {
			return err
		}
		if len(again)+len(rejected) < len(records) {
			deadline = time.Now().Add(s.deliveryTimeout)
		}
		if stalled || !s.backOff(ctx, tries) || time.Now().After(deadline) {
			return s.expire(ctx, again)
		}
		records = again.records()
	}
	return nil
}

func (s *sender) warnOfLostRequests(trouble connectionTrouble) {
	if trouble.lost == 0 || s.conf.Idempotent || s.conf.Acks == 0 { // unackedWrites has its own warning
		return
	}
	const text = "Got no produce response on topic %s, so retries can write duplicates: %s"
	s.env.Log("WARN", senderLogger, fmt.Sprintf(text, s.topic, trouble.lastLoss.Message))
}

// batcherFor returns a batcher whose batch limit suits the records. The library rejects a record above that limit, and
// fills batches up to it. So the limit is only raised to the largest record, which the topic has to accept anyway.
func (s *sender) batcherFor(records []timedRecord) (_ *batcher, err error) {
	largest := 0
	for _, r := range records {
		largest = max(largest, r.maxSize())
	}
	if s.conf.Acks == 0 { // a second connection could overtake the first, so pendingLimit bounds the batches instead
		largest = int(s.maxRequestBytes)
	}
	limit := s.conf.BatchLimit(largest)
	if b := s.batcher; b != nil && !b.isClosed() {
		if limit <= b.limit {
			return b, nil
		}
		b.client.Close()
	}
	s.batcher, err = newBatcher(s.open, limit, s.conf.Acks)
	return s.batcher, err
}

// needsNewBatcher reports whether the batcher would fail in the same way again. The library does not adopt the id of a
// topic that was created again, and a raised limit may be above the topic's.
func (s *sender) needsNewBatcher(r result) bool {
	if r.err == nil {
		return false
	}
	return errors.Is(r.err, kerr.UnknownTopicID) || isTooLarge(r.err) && s.batcher.limit > s.conf.BatchLimit(0)
}

type failedRecord struct {
	timedRecord
	err error
}

type failedRecords []failedRecord

func (f failedRecords) records() []timedRecord {
	records := make([]timedRecord, len(f))
	for i, r := range f {
		records[i] = r.timedRecord
	}
	return records
}

func (f failedRecords) byPartition() map[int32]failedRecords {
	groups := map[int32]failedRecords{}
	for _, r := range f {
		groups[r.partition] = append(groups[r.partition], r)
	}
	return groups
}

// isOutage reports whether an error only means that no leader of the current topic could be reached.
func (s *sender) isOutage(err error, trouble connectionTrouble) bool {
	if cli.AuthFailure(err) != nil {
		return s.env.IsLoginOutage(err)
	}
	coded, ok := errors.AsType[*kerr.Error](err)
	return !ok || coded == kerr.LeaderNotAvailable || coded == kerr.CoordinatorLoadInProgress ||
		coded == kerr.CoordinatorNotAvailable || coded == kerr.UnknownTopicID ||
		trouble.unreachable && cli.Retriable(coded.Code)
}

// failure converts the library's error to the exception of Kafka's producer.
func (s *sender) failure(err error, trouble connectionTrouble) *cli.Failure {
	if f := cli.AuthFailure(err); f != nil {
		return f
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return cli.TopicAuthorization(s.topic)
	}
	if _, coded := errors.AsType[*kerr.Error](err); !coded && trouble.lastLoss != nil {
		return trouble.lastLoss
	}
	return produceFailure(err)
}

// expire reports records that timed out or were canceled.
func (s *sender) expire(ctx context.Context, records failedRecords) error {
	if ctx.Err() != nil {
		return s.allFailed(records.records(), cli.Fail(cli.ClassKafkaException, "Producer is closed forcefully."))
	}
	groups := records.byPartition()
	for _, r := range records {
		f := cli.Fail(classKafkaTimeout, "Expiring %d record(s) for %s-%d:%d ms has passed since batch creation",
			len(groups[r.partition]), s.topic, max(r.partition, 0), s.deliveryTimeout.Milliseconds())
		if err := s.reportFailed(r.timedRecord, f); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) allFailed(records []timedRecord, f *cli.Failure) error {
	for _, r := range records {
		if err := s.reportFailed(r, f); err != nil {
			return err
		}
	}
	return nil
}
