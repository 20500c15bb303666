package topicrestore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/rescue"
)

// prepareTopic creates the topic or its missing partitions, and returns the changes that its configs need.
func (r *topicRestore) prepareTopic() (*configPlan, error) {
	wanted, tiered := rescue.PortableConfigs(r.topic.Configs)
	maps.Copy(wanted, r.Configs)
	if tiered {
		r.warn(warning("tiered", "tiered storage is not turned on for topic %s, so all records are on local disks", r.As))
	}
	prepare := r.extendTopic
	if r.target.Partitions() == 0 {
		prepare = r.createTopic
	}
	if plan, err := prepare(wanted); err != nil || !r.Apply {
		return plan, err
	}
	if err := r.target.Await(r.ctx, len(r.sources)); err != nil {
		return nil, err
	}
	if err := r.planCopy(); err != nil {
		return nil, err
	}
	// The first plan of a new topic has the controller's defaults, and those of the brokers may differ.
	current, err := r.describeConfigs()
	if err != nil {
		return nil, err
	}
	return r.planExisting(current, wanted)
}

// createTopic first only validates the request, to find the configs and the highest replication factor, up to the saved
// one, that the cluster accepts. A topic of a single node gets the cluster's default instead. It then creates the topic
// with its final configs.
func (r *topicRestore) createTopic(wanted map[string]string) (*configPlan, error) {
	var response kadm.CreateTopicResponse
	replicas := max(r.topic.Replicas, 1)
	send := r.admin.ValidateCreateTopics // until the configs are planned
	request := func(configs map[string]*string) error {
		return r.retry(func() error {
			all, err := send(r.ctx, int32(len(r.sources)), int16(replicas), configs, r.As)
			response = all[r.As]
			return cmp.Or(err, withMessage(response.Err, response.ErrMessage))
		})
	}
	if r.point.OfSingleNode() {
		replicas = -1
		_ = request(nil) // the next request reports any error
		replicas = max(int(response.ReplicationFactor), 1)
	}
	err := r.dropRejected(wanted, func(configs map[string]*string) error {
		err := request(configs)
		for ; replicas > 1 && errors.Is(err, kerr.InvalidReplicationFactor); err = request(configs) {
			replicas--
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot create topic %s: %w", r.As, err)
	}
	r.checkReplicas(replicas)
	current := topicConfigs{}
	for key, c := range response.Configs {
		current[key] = configValue{text: c.MaybeValue()}
	}
	plan, err := r.planConfigs(current, wanted, replicas)
	if err != nil {
		return nil, err
	}
	// The temporary configs have to wait until the checkpoints say how to revert them.
	configs := map[string]*string{}
	for key, value := range plan.final {
		if value.own {
			configs[key] = new(value.text)
		}
		if _, temporary := plan.revert[key]; !temporary {
			delete(plan.changes, key)
		}
	}
	what := fmt.Sprintf("create topic %s with %s and %s", r.As, count(len(r.sources), "partition"),
		count(replicas, "replica"))
	send = r.admin.CreateTopics
	if len(configs) > 0 {
		what += " (" + formatConfigs(configs) + ")"
	}
	err = r.do(Action{What: what}, func() error { return request(configs) })
	if errors.Is(err, kerr.TopicAlreadyExists) {
		err = fmt.Errorf("%w; stop the clients or the other restore that may have created it, and run the same "+
			"command again", err)
	}
	return plan, err
}

// extendTopic uses a topic that a client, the operator or an earlier run has created.
func (r *topicRestore) extendTopic(wanted map[string]string) (*configPlan, error) {
	current, err := r.describeConfigs()
	if err != nil {
		return nil, err
	}
	if r.target.State() == nil {
		own, err := r.mayHaveCreated(current, wanted)
		if err != nil {
			return nil, err
		}
		r.state.ForeignTopic = !own
	}
	changed := wanted
	if r.state.ForeignTopic {
		changed = r.Configs
	}
	err = r.dropRejected(changed, func(configs map[string]*string) error {
		maps.DeleteFunc(configs, func(key string, value *string) bool { return current[key] == configValue{*value, true} })
		return r.alterConfigs(configs, true)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot change the configs of topic %s: %w", r.As, err)
	}
	existing := r.target.Partitions()
	plan, err := r.planExisting(current, wanted)
	if err != nil {
		return nil, err
	}
	r.checkReplicas(r.target.Replicas())
	if existing > len(r.sources) {
		r.warn(incomplete("more-partitions", "topic %s exists with %d partitions instead of %d, so new records of a key may "+
			"go to another partition than its restored ones", r.As, existing, len(r.sources)))
	}
	if existing >= len(r.sources) {
		return plan, nil
	}
	what := fmt.Sprintf("add %s to the existing topic %s", count(len(r.sources)-existing, "partition"), r.As)
	return plan, r.do(Action{What: what}, func() error {
		return r.retry(func() error {
			all, err := r.admin.UpdatePartitions(r.ctx, len(r.sources), r.As)
			return cmp.Or(err, withMessage(all[r.As].Err, all[r.As].ErrMessage))
		})
	})
}

func (r *topicRestore) checkReplicas(replicas int) {
	if replicas < r.topic.Replicas {
		r.warn(warning("fewer-replicas", "the replication factor of topic %s is %d instead of %d; with enough brokers, "+
			"tidemark cluster set-replication-factor raises it", r.As, replicas, r.topic.Replicas))
	}
}

// dropRejected removes the configs of the restore point that the cluster does not accept. Without its own retention or
// cleanup policy, a topic could lose records, so those are an error, like the configs that the user has set.
func (r *topicRestore) dropRejected(wanted map[string]string, validate func(map[string]*string) error) error {
	try := func(keys ...string) error {
		configs := map[string]*string{}
		for _, key := range keys {
			configs[key] = new(wanted[key])
		}
		return validate(configs)
	}
	rejected := func(err error) bool {
		return errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.PolicyViolation) ||
			errors.Is(err, kerr.InvalidRequest)
	}
	keys := slices.Sorted(maps.Keys(wanted))
	if err := try(keys...); !rejected(err) {
		return err
	}
	required := r.inheritedConfigs()
	maps.Copy(required, r.Configs)
	var accepted, optional []string
	for _, key := range keys {
		if _, ok := required[key]; ok {
			accepted = append(accepted, key)
		} else {
			optional = append(optional, key)
		}
	}
	if err := try(accepted...); err != nil {
		return fmt.Errorf("%w; --set overrides a config, and you can also create the topic yourself", err)
	}
	for _, key := range optional {
		switch err := try(append(accepted, key)...); {
		case err == nil:
			accepted = append(accepted, key)
		case !rejected(err):
			return err
		default:
			r.warn(incomplete("config", "the config %s=%s is omitted, because the cluster rejects it: %v",
				key, wanted[key], err))
			delete(wanted, key)
		}
	}
	return try(accepted...)
}

func (r *topicRestore) describeConfigs() (configs topicConfigs, err error) {
	err = r.retry(func() error {
		configs, err = r.configsAt(r.cluster)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("describe the configs of topic %s: %w", r.As, err)
	}
	return configs, nil
}

func (r *topicRestore) configsAt(broker kmsg.Requestor) (topicConfigs, error) {
	request := cli.DescribeConfigsRequests(kmsg.ConfigResourceTypeTopic, []string{r.As}, nil)[0]
	response, err := request.RequestWith(r.ctx, broker)
	if err != nil || len(response.Resources) != 1 {
		return nil, cmp.Or(err, errors.New("the response lacks the topic"))
	}
	configs := topicConfigs{}
	for _, c := range response.Resources[0].Configs {
		if c.Value != nil {
			configs[c.Name] = configValue{*c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig}
		}
	}
	return configs, kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

func (r *topicRestore) changeConfigs(when string, configs map[string]*string) error {
	if len(configs) == 0 {
		return nil
	}
	return r.do(Action{What: fmt.Sprintf("set %s for topic %s %s", formatConfigs(configs), r.As, when)}, func() error {
		return r.alterConfigs(configs, false)
	})
}

func (r *topicRestore) alterConfigs(configs map[string]*string, validateOnly bool) error {
	if len(configs) == 0 {
		return nil
	}
	var changes []kadm.AlterConfig
	for key, value := range configs {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: value}
		if value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	send := r.admin.AlterTopicConfigs
	if validateOnly {
		send = r.admin.ValidateAlterTopicConfigs
	}
	return r.retry(func() error {
		all, err := send(r.ctx, changes, r.As)
		for _, response := range all {
			err = cmp.Or(err, withMessage(response.Err, response.ErrMessage))
		}
		return err
	})
}

// checkLeaderConfigs fails while a leader would reject or alter a record. Brokers apply a change of configs some time
// after the controller has responded.
func (r *topicRestore) checkLeaderConfigs() error {
	topics, err := r.admin.ListTopics(r.ctx, r.As)
	leaders := map[int32]bool{}
	topics.EachPartition(func(p kadm.PartitionDetail) { leaders[p.Leader] = true })
	for id := range leaders {
		configs, err := r.configsAt(r.cluster.Broker(id))
		if err != nil {
			return err
		}
		if missing := r.configsForCopy(configs.values()); len(missing) > 0 {
			return cli.Temporary(fmt.Errorf("broker %d does not have %v yet", id, missing))
		}
	}
	return cmp.Or(err, topics.Error())
}
