package rescue

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/oldconfig"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
)

// deriveID returns an id that is the same on every node.
func (r *backupRestore) deriveID(of ...any) kafka.UUID {
	sum := sha256.Sum256(fmt.Appendln(nil, r.point.ClusterID, r.point.Number, r.point.TimeMs, of))
	sum[0] &= 0x7f // the text must not begin with a dash
	return kafka.UUID(sum[:16])
}

// buildMetadata derives the cluster id from the metadata, so that nodes with different contents reject each other.
func (r *backupRestore) buildMetadata() error {
	r.records = controller.BootstrapFeatures()
	for _, id := range slices.Sorted(maps.Keys(r.Brokers)) {
		own, _ := firstRecords(id, []*logDir{{meta: checkpoint.MetaProperties{DirectoryID: r.deriveID(id)}}})
		r.records = append(r.records, own[brokerEpoch()])
	}
	// No cluster allocates a block per millisecond, so no log or client has these ids. The new transaction coordinators
	// therefore never write markers for an old producer, and their low coordinator epochs do not matter.
	r.records = append(r.records, metadata.Record{Body: &metadata.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1,
		NextProducerID: r.point.TimeMs * controller.ProducerIDBlockLen}})
	for _, add := range []func() error{r.addStoredRecords, r.addTopics, r.addPartitions} {
		if err := add(); err != nil {
			return err
		}
	}
	hash, delta := sha256.New(), metadata.NewDelta(metadata.NewImage())
	for _, rec := range r.records {
		value, err := rec.AppendTo(nil)
		if err = cmp.Or(err, delta.Replay(rec)); err != nil {
			return fmt.Errorf("restore point %d has invalid metadata: %w", r.point.Number, err)
		}
		hash.Write(value)
	}
	if r.byName[kafka.OffsetsTopic] != nil && r.severalNodes() { // its replicas have this commit time
		fmt.Fprint(hash, r.now.UnixMilli())
	}
	r.home.meta.ClusterID = r.deriveID(hash.Sum(nil), r.Voters).String()
	return nil
}

// addStoredRecords adds the ACLs, quotas, users, and the configs that do not belong to a topic.
func (r *backupRestore) addStoredRecords() error {
	cluster, hasACLs := map[string]string{}, false
	for _, value := range r.point.Records {
		rec, err := metadata.DecodeRecord(value)
		if err != nil {
			return fmt.Errorf("restore point %d has invalid metadata: %w", r.point.Number, err)
		}
		expected := false
		switch body := rec.Body.(type) {
		case *metadata.ClientQuotaRecord, *metadata.UserScramCredentialRecord:
			expected = true
		case *metadata.AccessControlEntryRecord:
			expected, hasACLs = true, true
		case *metadata.ConfigRecord:
			if body.ResourceType == metadata.ResourceBroker && body.ResourceName == "" && body.Value != nil {
				cluster[body.Name] = *body.Value
				continue
			}
			expected = body.ResourceType == metadata.ResourceGroup || body.ResourceType == metadata.ResourceClientMetrics
		}
		if !expected {
			return fmt.Errorf("restore point %d has an unexpected metadata record of type %v", r.point.Number, rec.Body.Kind())
		}
		r.records = append(r.records, rec)
	}
	plain, err := target.NewSettings(r.FS, nil, nil)
	if err != nil {
		return err
	}
	cluster = oldconfig.TranslateBroker(plain.Node(), cluster, false, r.noteFor("all brokers"))
	if _, minISR := r.leastReplication(); minISR > 1 && cmp.Or(cluster[minISRKey], "1") == "1" {
		cluster[minISRKey] = strconv.Itoa(minISR)
	}
	r.records = append(r.records, configRecords(metadata.ClusterConfigs, cluster)...)
	r.defaults, _ = plain.Node().WithDynamic(cluster, nil) // a broker also ignores the values that it rejects
	r.server, _ = r.Settings.Node().WithDynamic(cluster, nil)
	if authorizer, err := r.server.Authorizer(); hasACLs && authorizer == nil && err == nil {
		r.warn("no-authorizer", "the restore point has ACLs, which are enforced only if every node has "+
			"authorizer.class.name=%s", config.StandardAuthorizer)
	}
	return nil
}

// leastReplication returns the lowest replication factor and min.insync.replicas of the restored cluster. The backup of
// a single node gets those of a new cluster, whose nodes do not sync.
func (r *backupRestore) leastReplication() (factor, minISR int) {
	if !r.point.OfSingleNode() {
		return 1, 1
	}
	defaultFactor, defaultMinISR := config.ReplicationDefaults(len(r.Brokers))
	factor, minISR = int(defaultFactor), int(defaultMinISR)
	node := r.Settings.Node()
	if node.IsSet(config.ReplicationFactorKey) {
		factor = int(node.Broker().DefaultReplicationFactor)
	}
	if node.IsSet(minISRKey) {
		minISR = int(node.InitialMinISR())
	}
	return factor, minISR
}

func (r *backupRestore) addTopics() error {
	logs, err := r.From.Logs(r.point)
	if err != nil {
		return err
	}
	byTopic := map[string][]backup.Log{}
	for _, l := range logs {
		byTopic[l.Name.Topic] = append(byTopic[l.Name.Topic], l)
	}
	var tiered, reduced []string
	for _, t := range r.topics {
		kept, wasTiered := PortableConfigs(t.Configs)
		if wasTiered {
			tiered = append(tiered, t.Name)
		}
		if t.Replicas > len(r.Brokers) {
			reduced = append(reduced, t.Name)
		}
		t.configs = oldconfig.TranslateTopic(r.defaults, kept, r.noteFor("topic "+t.Name))
		if !kafka.IsInternalTopic(t.Name) {
			maps.Copy(t.configs, r.Configs)
		}
		if _, err := r.server.Topic(t.configs); err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		if err := r.keepOldRecords(t, byTopic[t.Name]); err != nil {
			return err
		}
		r.records = append(r.records, metadata.Record{Body: &metadata.TopicRecord{Name: t.Name, TopicID: t.id}})
		r.records = append(r.records, configRecords(metadata.TopicConfigs(t.Name), t.configs)...)
	}
	if tiered != nil {
		r.warn("tiered", "tiered storage is turned off for %s, so all records are on the local disk", shortList(tiered))
	}
	if reduced != nil {
		r.warn("fewer-replicas", "the replication factor of %s is reduced to %d, the number of brokers; a higher "+
			"min.insync.replicas counts as %[2]d", shortList(reduced), len(r.Brokers))
	}
	return nil
}

// PortableConfigs returns a topic's configs without those that refer to its cluster's brokers or object storage.
func PortableConfigs(configs map[string]string) (kept map[string]string, wasTiered bool) {
	kept, wasTiered = map[string]string{}, target.IsTiered(configs)
	maps.Copy(kept, configs)
	if wasTiered {
		kept["cleanup.policy"] = cmp.Or(kept["cleanup.policy"], "delete") // a tiered topic never inherited compaction
	}
	maps.DeleteFunc(kept, func(key, _ string) bool {
		return IsTieringKey(key) || strings.HasSuffix(key, ".throttled.replicas")
	})
	return kept, wasTiered
}

// IsTieringKey reports whether a topic config belongs to tiered storage. [FromBackup] removes these: topics keep their
// ids, so the new cluster could change or delete the objects of the old one.
func IsTieringKey(key string) bool {
	return strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}

func (r *backupRestore) addPartitions() error {
	logs, err := r.From.Logs(r.point)
	place := replicaPlacer(r.Brokers)
	leastReplicas, _ := r.leastReplication()
	for _, stored := range logs {
		t, l := r.byName[stored.Name.Topic], &backupLog{Log: stored}
		if t == nil {
			continue
		}
		replicas := place(max(t.Replicas, leastReplicas))
		state := &metadata.Partition{Replicas: replicas, ISR: replicas, Leader: replicas[0], LeaderEpoch: l.newEpoch() + 1}
		for _, id := range replicas {
			state.Directories = append(state.Directories, r.deriveID(id))
		}
		r.records = append(r.records, state.Record(t.id, l.Name.Partition, metadata.InitialLevel))
		if slices.Contains(replicas, r.NodeID) {
			t.logs = append(t.logs, l)
		}
	}
	return err
}

// replicaPlacer returns a function that places one partition after another. Leaders are assigned round-robin, and
// followers first by rack and then by load. Unlike the controller, it makes no random choices.
func replicaPlacer(racks map[int32]string) func(factor int) []int32 {
	ids, load, placed := slices.Sorted(maps.Keys(racks)), map[int32]int{}, 0
	return func(factor int) []int32 {
		// Ties are broken differently in each round, so that the partitions of a failed leader move to different brokers.
		last, shift := ids[placed%len(ids)], (placed+placed/len(ids))%len(ids)
		chosen, rest, inRack := []int32{last}, slices.Concat(ids[shift:], ids[:shift]), map[string]int{}
		for placed++; len(chosen) < min(factor, len(ids)); chosen = append(chosen, last) {
			inRack[racks[last]]++
			rest = slices.DeleteFunc(rest, func(id int32) bool { return id == last })
			last = slices.MinFunc(rest, func(a, b int32) int {
				return cmp.Or(inRack[racks[a]]-inRack[racks[b]], load[a]-load[b])
			})
			load[last]++
		}
		return chosen
	}
}

func (r *backupRestore) writeMetadata() error {
	err := r.createMetadata(r.home, r.records)
	if voters := slices.Clone(r.Voters); err == nil && len(voters) > 0 {
		for i := range voters {
			voters[i].DirectoryID = r.deriveID(voters[i].ID)
		}
		err = metalog.WriteVoters(r.FS, r.home.path, r.Clock(), voters)
	}
	// Without quorum-state, a controller votes only after it has compared its log with those of the others, which
	// protects a running cluster from a node that is restored again. Fewer than three would wait for a leader forever.
	if err == nil && len(r.Controllers) < 3 && slices.Contains(r.Controllers, r.NodeID) {
		err = metalog.NewReplica(metalog.Options{FS: r.FS, LogDir: r.home.path, Clock: r.Clock}).WriteState(
			metalog.QuorumState{Epoch: 1, Leader: metalog.None, Voted: metalog.None, Version: int16(min(len(r.Voters), 1))})
	}
	return err
}
