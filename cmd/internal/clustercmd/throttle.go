package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/lists"
)

// rate is the value of --throttle in bytes per second. It implements pflag.Value.
type rate int64

const (
	defaultRate rate = 50 << 20
	unlimited   rate = -1
)

var rateUnits = map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}

func (r *rate) Set(text string) error {
	if text = strings.TrimSuffix(strings.ToLower(text), "/s"); text == "none" {
		*r = unlimited
		return nil
	}
	unit := strings.TrimLeft(text, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	if n *= rateUnits[strings.TrimSuffix(strings.TrimSpace(unit), "b")]; err != nil || n < 1 || n >= math.MaxInt64 {
		return errors.New("use a positive number of bytes per second, such as 50000000, 50MB or 1GiB, or none")
	}
	*r = rate(n)
	return nil
}

func (r *rate) String() string {
	if *r == unlimited {
		return "none"
	}
	return strconv.FormatInt(int64(*r), 10)
}

func (*rate) Type() string { return "rate" }

// side is one of the two ends at which replication is throttled.
type side string

const (
	leaderSide   side = "leader"
	followerSide side = "follower"
)

var sides = []side{leaderSide, followerSide}

func (s side) rateKey() string { return string(s) + ".replication.throttled.rate" }

func (s side) listKey() string { return string(s) + ".replication.throttled.replicas" }

// brokers returns those that may send or receive the data of a move.
func (s side) brokers(m move) []int32 {
	brokers := adding(m)
	if s == leaderSide && len(brokers) > 0 {
		return m.From
	}
	return brokers
}

// elements returns what a move adds to the list of throttled replicas. Brokers parse an element as two numbers, but
// edit the list as text, so the leading zero keeps ours apart from someone else's element for the same replica.
func (s side) elements(m move) (elements []string) {
	for _, id := range s.brokers(m) {
		elements = append(elements, fmt.Sprintf("0%d:%d", m.Index, id))
	}
	return elements
}

func splitList(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// listEdits appends elements to a list or subtracts them from it. It avoids overwriting the list, which would lose a
// concurrent change.
func listEdits(key, list string, op kmsg.IncrementalAlterConfigOp, elements []string) []edit {
	current := splitList(list)
	others := lists.Without(current, elements)
	subtracts := op == kmsg.IncrementalAlterConfigOpSubtract
	switch {
	case len(elements) == 0, slices.Contains(current, "*"), subtracts && len(others) == len(current):
		return nil
	case subtracts && len(others) == 0:
		return []edit{unset(key)}
	}
	return []edit{{Name: key, Op: op, Value: new(strings.Join(elements, ","))}}
}

// editLists adds moves to the throttled replicas of their topics, or removes them. It must follow a commit.
func (r *runner) editLists(ctx context.Context, op kmsg.IncrementalAlterConfigOp, moves []move) error {
	topics, err := r.topicConfigs(ctx, topicsOf(moves), leaderSide.listKey(), followerSide.listKey())
	if err != nil {
		return err
	}
	edits, moved := map[string][]edit{}, groupByTopic(moves)
	for topic, current := range topics {
		if current == nil {
			return responseError("read the configs of topic "+topic, kerr.TopicAuthorizationFailed.Code, nil)
		}
		for _, s := range sides {
			var elements []string
			for _, m := range moved[topic] {
				elements = append(elements, s.elements(m)...)
			}
			edits[topic] = append(edits[topic], listEdits(s.listKey(), current.value(s.listKey()), op, elements)...)
		}
	}
	if err := r.checkOwner(ctx); err != nil {
		return err
	}
	return r.alterConfigs(ctx, r.contact, kmsg.ConfigResourceTypeTopic, edits, false)
}

func (r *runner) throttleMoves(ctx context.Context, moves []move) error {
	if r.throttle == unlimited {
		return r.editLists(ctx, kmsg.IncrementalAlterConfigOpSubtract, moves)
	}
	return r.editLists(ctx, kmsg.IncrementalAlterConfigOpAppend, moves)
}

// withDefault returns the live brokers, preceded by one that stands for the cluster-wide defaults.
func (j journal) withDefault(brokers []*broker) []*broker {
	defaults := &broker{configs: j.configs}
	defaults.ID, defaults.Alive = clusterDefault, true
	return append([]*broker{defaults}, filter(brokers, func(b *broker) bool { return b.Alive })...)
}

// ownsRate reports whether a broker's rate has a value that the operation has set.
func (j journal) ownsRate(b *broker, s side) bool {
	return b.configs.setOn(b.ID, s.rateKey()) && j.has(newEntry(rateEntry, b.ID, s, b.configs.value(s.rateKey())))
}

func (j journal) foreignRate(b *broker, s side) bool {
	return b.configs.setOn(b.ID, s.rateKey()) && !j.ownsRate(b, s)
}

// setRates sets the rates as cluster defaults. Unlike a broker's own configs, those can be removed while it is down,
// and kafka-reassign-partitions neither overwrites nor deletes them.
func (r *runner) setRates(ctx context.Context, brokers []*broker) error {
	value := r.throttle.String()
	for _, b := range r.journal.withDefault(brokers) {
		var entries, edits []edit
		for _, s := range sides {
			owned := r.journal.ownsRate(b, s)
			switch {
			case r.throttle == unlimited && owned:
				edits = append(edits, unset(s.rateKey()))
			case r.throttle == unlimited, r.journal.foreignRate(b, s), owned && b.configs.value(s.rateKey()) == value:
			case owned || b.ID == clusterDefault || b.ignoresDefaultRate:
				entries = append(entries, newEntry(rateEntry, b.ID, s, value).add())
				edits = append(edits, set(s.rateKey(), value))
			}
		}
		if err := r.changeBroker(ctx, b.ID, entries, edits); err != nil {
			return err
		}
	}
	return nil
}
