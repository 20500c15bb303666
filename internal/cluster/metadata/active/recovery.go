package active

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// LogsRequest asks a broker to describe its logs. It is part of the protocol between nodes.
type LogsRequest struct {
	MetadataOffset int64                    `json:"MetadataOffset"` // the broker first applies the record at this offset
	Partitions     []kafka.TopicIDPartition `json:"Partitions"`
}

// LogsResponse is the response to a [LogsRequest].
type LogsResponse struct {
	BrokerEpoch int64                    `json:"BrokerEpoch"`
	Logs        []*controller.ReplicaLog `json:"Logs"` // in the order of the request; nil for an offline replica
}

// DescribeLogsFunc sends a request to a broker.
type DescribeLogsFunc func(ctx context.Context, broker int32, r LogsRequest) (LogsResponse, error)

const (
	logsTimeout       = 3 * time.Second
	maxLogsPerRequest = 5000
	// recoveryInterval is how often the logs are requested again while the metadata does not change.
	recoveryInterval = time.Second
	// maxListedRecoveries limits the size of the controller's status.
	maxListedRecoveries = 1000
)

// recovery is the state that RecoverPartitions keeps between its calls.
type recovery struct {
	image   *metadata.Image // of the last round
	retryAt time.Time       // zero if the last round had nothing to do
	// pendingSince is kept for each partition, so that a replica that keeps restarting cannot prolong the wait.
	pendingSince map[kafka.TopicPartition]time.Time
	loggedWait   string // the missing brokers and the command of the last warning, or "" if nothing waits for them

	mu      locks.Mutex          // guards the fields below
	brokers map[int32]respondent // the active brokers
	waiting []controller.Recovery
}

type respondent struct {
	epoch       int64
	activeSince time.Time
}

// RecoverPartitions runs one round of unclean recovery, and returns the number of its unclean elections. Call it
// about ten times a second from one goroutine. It holds no lock while it waits for the brokers.
func (c *Controller) RecoverPartitions(ctx context.Context) (elected int) {
	r := &c.recovery
	s := c.state.Get()
	now := c.opts.Clock()
	if s.image == r.image && (r.retryAt.IsZero() || now.Before(r.retryAt)) {
		return 0
	}
	r.image = s.image
	r.retryAt = time.Time{}
	r.followBrokers(s.image, now)
	cmd := controller.RecoverPartitions{Brokers: c.collectLogs(ctx, s.image), Waited: r.waited(now)}
	if len(cmd.Brokers) == 0 {
		r.pendingSince = nil
		c.setWaiting(s.image, nil)
		return 0
	}
	r.retryAt = now.Add(recoveryInterval)
	// Most rounds elect nobody, and need not delay the writes.
	d, err := c.opts.Controller.Decide(controller.State{Image: s.image, Voters: s.voters.IDs()}, cmd)
	if len(d.Records) > 0 {
		err = c.withWriteLock(ctx, func() (err error) {
			d.Result, err = c.writer.Execute(cmd)
			return err
		})
	}
	if err != nil {
		c.opts.Logger.Debug("unclean recovery will be retried", "error", err)
		return 0
	}
	var waiting []controller.Recovery
	r.pendingSince = map[kafka.TopicPartition]time.Time{}
	for _, p := range d.Result.([]controller.Recovery) {
		if p.Pending {
			r.pendingSince[p.TopicPartition] = now.Add(-cmd.Waited[p.TopicPartition])
		}
		switch {
		case p.Elected && p.Clean:
			c.logCleanElection(ctx, p)
		case p.Elected:
			elected++
			c.opts.Logger.Warn("elected a leader by unclean recovery", "partition", p.String(), "leader", p.Best,
				"reason", p.Reason, "logs", p.DescribeLogs())
		case len(waiting) < maxListedRecoveries:
			waiting = append(waiting, p)
		}
	}
	c.setWaiting(s.image, waiting)
	return elected
}

func (c *Controller) logCleanElection(ctx context.Context, r controller.Recovery) {
	level := slog.LevelInfo
	message := "elected a leader after comparing the logs"
	if len(r.Missing) > 0 {
		level = slog.LevelWarn
		message = "elected an eligible leader replica without the last leader, which can lose records written with acks=1"
	}
	c.opts.Logger.Log(ctx, level, message, "partition", r.String(), "leader", r.Best, "reason", r.Reason,
		"logs", r.DescribeLogs())
}

func (r *recovery) waited(now time.Time) map[kafka.TopicPartition]time.Duration {
	waited := make(map[kafka.TopicPartition]time.Duration, len(r.pendingSince))
	for name, since := range r.pendingSince {
		waited[name] = now.Sub(since)
	}
	return waited
}

func (c *Controller) setWaiting(image *metadata.Image, waiting []controller.Recovery) {
	c.logWaiting(image, waiting)
	c.recovery.mu.Lock()
	defer c.recovery.mu.Unlock()
	c.recovery.waiting = waiting
}

// logWaiting warns of the partitions that no timeout will give a leader, whenever they wait for other brokers.
func (c *Controller) logWaiting(image *metadata.Image, waiting []controller.Recovery) {
	blocked := slices.DeleteFunc(slices.Clone(waiting), func(r controller.Recovery) bool { return !r.NeedsOperator() })
	if len(blocked) == 0 {
		c.recovery.loggedWait = ""
		return
	}
	var missing []int32
	for _, r := range blocked {
		missing = append(missing, r.Missing...)
	}
	slices.Sort(missing)
	missing = slices.Compact(missing)
	command := electionCommand(image, blocked)
	if wait := fmt.Sprint(missing, command); wait != c.recovery.loggedWait {
		c.recovery.loggedWait = wait
		c.opts.Logger.Warn("partitions without a leader are waiting for brokers that may have acknowledged records; "+
			"bring those back, or run the command to elect without them, which can lose records",
			"missing_brokers", missing, "partitions", len(blocked), "partition", blocked[0].String(),
			"reason", blocked[0].Reason, "command", string(command))
	}
}

func electionCommand(image *metadata.Image, blocked []controller.Recovery) shell.Command {
	address, secured := suggestion.BootstrapServer(image.Brokers())
	command := suggestion.ToolCommand("kafka-leader-election", address, secured).Add("--election-type unclean")
	if len(blocked) > 1 {
		return command.Add("--all-topic-partitions")
	}
	return command.Flag("--topic", blocked[0].Topic).Flag("--partition", blocked[0].Partition)
}

// Recoveries returns the partitions whose unclean recovery is waiting. The result must not be modified.
func (c *Controller) Recoveries() []controller.Recovery {
	c.recovery.mu.Lock()
	defer c.recovery.mu.Unlock()
	return c.recovery.waiting
}

func (r *recovery) followBrokers(image *metadata.Image, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	active := map[int32]respondent{}
	for b := range image.Brokers() {
		known, ok := r.brokers[b.ID]
		if !ok || known.epoch != b.Epoch {
			known = respondent{epoch: b.Epoch, activeSince: now}
		}
		if b.Active() {
			active[b.ID] = known
		}
	}
	r.brokers = active
}

// collectLogs requests the logs of the leaderless partitions from all their active brokers concurrently.
func (c *Controller) collectLogs(ctx context.Context, image *metadata.Image) map[int32]controller.BrokerLogs {
	r := &c.recovery
	all := map[int32]controller.BrokerLogs{}
	var requests sync.WaitGroup
	for id, partitions := range controller.LogsToCompare(image) {
		requests.Go(func() {
			logs, err := c.requestLogs(ctx, image, id, partitions)
			if err != nil {
				c.opts.Logger.Debug("a broker has not reported its logs", "broker", id, "error", err)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			if b, known := r.brokers[id]; known {
				logs.ActiveFor = c.opts.Clock().Sub(b.activeSince)
			}
			all[id] = logs
		})
	}
	requests.Wait()
	return all
}

func (c *Controller) requestLogs(ctx context.Context, image *metadata.Image, broker int32,
	partitions []kafka.TopicIDPartition) (controller.BrokerLogs, error) {
	result := controller.BrokerLogs{BrokerEpoch: image.Broker(broker).Epoch,
		Logs: map[kafka.TopicIDPartition]*controller.ReplicaLog{}}
	if c.opts.DescribeLogs == nil {
		return result, errors.ErrUnsupported
	}
	for batch := range slices.Chunk(partitions, maxLogsPerRequest) {
		limited, cancel := context.WithTimeout(ctx, logsTimeout)
		response, err := c.opts.DescribeLogs(limited, broker, LogsRequest{image.Offset(), batch})
		cancel()
		if err != nil {
			return result, err
		}
		if response.BrokerEpoch != result.BrokerEpoch || len(response.Logs) != len(batch) {
			return result, controller.ErrStaleBrokerEpoch
		}
		for i, log := range response.Logs {
			result.Logs[batch[i]] = log
		}
	}
	return result, nil
}
