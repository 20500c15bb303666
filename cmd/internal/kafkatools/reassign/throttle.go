package reassign

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/lists"
)

// As in Kafka, a topic's list of throttled replicas is limited to 32,767 bytes, or about 5,000 replicas. If it is
// longer, the broker closes the connection and this tool keeps retrying.

const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	moveRate         = "replica.alter.log.dirs.io.max.bytes.per.second"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

// configs holds new values by key; nil deletes a key.
type configs map[string]*string

func (j *job) setThrottles(ctx context.Context, p *plan, current assignment, running reassignments) error {
	if j.brokerRate >= 0 || j.dirRate >= 0 {
		j.say("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle " +
			"is removed.")
	}
	if j.brokerRate >= 0 {
		topics, brokers := throttledReplicas(p.replicas, current, running)
		if err := j.configure(ctx, kmsg.ConfigResourceTypeTopic, topics); err != nil {
			return err
		}
		rate := strconv.FormatInt(j.brokerRate, 10)
		if err := j.configureBrokers(ctx, brokers, configs{leaderRate: &rate, followerRate: &rate}); err != nil {
			return err
		}
		j.say("The inter-broker throttle limit was set to %s B/s", rate)
	}
	if j.dirRate >= 0 {
		var brokers []int32
		for r := range p.dirs {
			brokers = append(brokers, r.broker)
		}
		rate := strconv.FormatInt(j.dirRate, 10)
		if err := j.configureBrokers(ctx, brokers, configs{moveRate: &rate}); err != nil {
			return err
		}
		j.say("The replica-alter-dir throttle limit was set to %s B/s", rate)
	}
	return nil
}

// throttledReplicas returns the throttle configs of each topic, and the brokers involved. The existing replicas are
// throttled as leaders, and the new ones as followers. For example, reassigning partition 0 from brokers 1,2 to 2,3
// gives the leaders "0:1,0:2" and the followers "0:3". It includes running reassignments, because the new config values
// overwrite the existing ones.
func throttledReplicas(planned, current assignment, running reassignments) (map[string]configs, []int32) {
	sources, targets := maps.Clone(current), assignment{}
	for tp, r := range running {
		sources[tp], targets[tp] = lists.Without(r.Replicas, r.AddingReplicas), r.AddingReplicas
	}
	maps.Copy(targets, planned)
	var brokers []int32
	senders, receivers := map[string][]string{}, map[string][]string{}
	add := func(byTopic map[string][]string, tp partition, ids []int32) {
		for _, id := range ids {
			byTopic[tp.topic] = append(byTopic[tp.topic], fmt.Sprintf("%d:%d", tp.id, id))
			brokers = append(brokers, id)
		}
	}
	for tp := range targets {
		add(senders, tp, sources[tp])
		add(receivers, tp, lists.Without(targets[tp], sources[tp]))
	}
	text := func(list []string) *string { return new(cli.Join(slices.Sorted(slices.Values(list)), ",")) }
	topics := map[string]configs{}
	for topic := range senders {
		topics[topic] = configs{leaderReplicas: text(senders[topic]), followerReplicas: text(receivers[topic])}
	}
	return topics, brokers
}

func (j *job) clearThrottles(ctx context.Context, p *plan) error {
	if j.keepThrottles.Has() {
		return nil
	}
	brokers, err := j.admin.Nodes(ctx)
	if err != nil {
		return cli.ExecutionFailure(err)
	}
	brokers = hashSet(append(brokers, p.brokers()...), brokerHash)
	j.say("Clearing broker-level throttles on broker%s %s", plural(len(brokers)), cli.Join(brokers, ","))
	if err := j.configureBrokers(ctx, brokers, configs{leaderRate: nil, followerRate: nil, moveRate: nil}); err != nil {
		return err
	}
	topics := map[string]configs{}
	for _, topic := range p.topics() {
		topics[topic] = configs{leaderReplicas: nil, followerReplicas: nil}
	}
	j.say("Clearing topic-level throttles on topic%s %s", plural(len(topics)), cli.Join(p.topics(), ","))
	return j.configure(ctx, kmsg.ConfigResourceTypeTopic, topics)
}

// configureBrokers sends one request to each broker, since a broker checks only its own configs.
func (j *job) configureBrokers(ctx context.Context, brokers []int32, c configs) error {
	for _, id := range hashSet(brokers, brokerHash) {
		if err := j.configure(ctx, kmsg.ConfigResourceTypeBroker, map[string]configs{fmt.Sprint(id): c}); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) configure(ctx context.Context, kind kmsg.ConfigResourceType, resources map[string]configs) error {
	if len(resources) == 0 {
		return nil
	}
	var changes []kmsg.IncrementalAlterConfigsRequestResource
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
		for key, value := range resources[name] {
			change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
			if value == nil {
				change.Op = kmsg.IncrementalAlterConfigOpDelete
			}
			r.Configs = append(r.Configs, change)
		}
		changes = append(changes, r)
	}
	return cli.ExecutionFailure(j.admin.AlterConfigs(ctx, changes...))
}
