package controller

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// clusterAt returns a cluster with the features that Kafka's option --release-version gives to a level.
func clusterAt(t *testing.T, level int16) *cluster {
	k := newCluster(t)
	k.image = imageOfLevel(t, level)
	for _, f := range metadata.Features {
		if f.Name != kraftVersion {
			k.do(UpdateFeatures{Updates: []FeatureUpdate{{f.Name, f.LevelAt(level), Upgrade}}})
		}
	}
	return k
}

// The newest versions of the records are those in the schemas of the first Kafka with each level. Up to 3.9 the
// schemas have version 2 of the partitions' records, which no level allows yet. All other kinds have only version 0.
func TestRecordsFitTheLevel(t *testing.T) {
	for level := int16(17); level <= metadata.NewestLevel; level++ {
		newest := map[metadata.Kind]int16{metadata.KindRegisterBroker: 3, metadata.KindBrokerRegistrationChange: 2,
			metadata.KindPartition: 1, metadata.KindPartitionChange: 1, metadata.KindClearELR: -1}
		if level >= 23 {
			newest[metadata.KindPartition], newest[metadata.KindPartitionChange], newest[metadata.KindClearELR] = 2, 2, 0
		}
		if level >= 30 {
			newest[metadata.KindRegisterBroker], newest[metadata.KindBrokerRegistrationChange] = 4, 3
		}
		k := clusterAt(t, level)
		records := k.live()
		for _, r := range slices.AppendSeq(records, k.image.Records()) {
			if _, err := r.AppendTo(nil); err != nil || r.Version > newest[r.Body.Kind()] {
				t.Errorf("level %d: version %d of %+v (%v)", level, r.Version, r.Body, err)
			}
		}
		kinds := map[metadata.Kind]bool{}
		for _, r := range records {
			kinds[r.Body.Kind()] = true
		}
		if kinds[metadata.KindClearELR] != (level >= 26) || len(kinds) < 10 {
			t.Errorf("level %d has only %v", level, slices.Sorted(maps.Keys(kinds)))
		}
	}
}

// live takes a cluster through each command whose records depend on the level, and returns those records.
func (k *cluster) live() (records []metadata.Record) {
	run := func(commands ...Command) {
		for _, cmd := range commands {
			d, err := k.decide(cmd)
			if err != nil {
				k.t.Fatalf("%+v: %v", cmd, err)
			}
			k.apply(d)
			records = append(records, d.Records...)
		}
	}
	good, bad := kafka.UUID{0: 7, 15: 1}, kafka.UUID{0: 7, 15: 2}
	first, second, third := k.addBroker(1, good, bad), k.addBroker(2), k.addBroker(3)
	run(CreateTopics{Topics: []NewTopic{assignedTo("a", 1, 2, 3), simple("gone")}},
		CreatePartitions{Topics: []NewPartitions{{Topic: "a", Count: 2}}}, DeleteTopics{Names: []string{"gone"}},
		IncrementalAlterConfigs{Resources: []AlterResource{
			{metadata.TopicConfigs("a"), []ConfigOp{{minISRKey, OpSet, text("2")}}}}})
	run(AssignReplicasToDirs{1, first, []DirectoryAssignment{{bad, k.image.Topic("a").ID, 0}}},
		BrokerHeartbeat{BrokerID: 1, BrokerEpoch: first, OfflineDirs: []kafka.UUID{bad}, CordonedDirs: []kafka.UUID{good}},
		BrokerHeartbeat{BrokerID: 2, BrokerEpoch: second, WantShutdown: true}, FenceBroker{BrokerID: 3, BrokerEpoch: third},
		RegisterBroker{Registration: Registration{BrokerID: 3, ClusterID: k.c.o.ClusterID, LogDirs: []kafka.UUID{{0: 6}},
			Features: metadata.SupportedFeatures(), PreviousEpoch: -1}},
		DirectoriesOnline{1, first, []kafka.UUID{good, bad}}, ElectLeaders{Type: 1, All: true}, ReviewLeaders{},
		UnregisterBroker{2}, RegisterController{ControllerID: 1}, AllocateProducerIDs{1, first})
	return records
}

// A broker of Kafka 3.7.0 declares only metadata.version, from 1 to 19.
func TestOldBrokerHoldsTheLevels(t *testing.T) {
	k := clusterAt(t, 19)
	k.do(RegisterBroker{Registration: Registration{BrokerID: 4, ClusterID: k.c.o.ClusterID, LogDirs: []kafka.UUID{{0: 6}},
		Features: []metadata.FeatureRange{{Name: metadata.MetadataVersionFeature, Min: 1, Max: 19}}}})
	for _, r := range metadata.SupportedFeatures() {
		_, err := k.decide(UpdateFeatures{Updates: []FeatureUpdate{{r.Name, k.image.FeatureLevel(r.Name) + 1, Upgrade}}})
		if !errors.Is(err, ErrInvalidUpdateVersion) || !strings.Contains(err.Error(), "Broker 4 ") {
			t.Errorf("raising %s: %v", r.Name, err)
		}
	}
}

// A broker of Kafka 3.7.0 does not register again when the level begins to have directories.
func TestBrokerWithoutDirectoriesStaysLeader(t *testing.T) {
	k := clusterAt(t, 14)
	epoch := k.addBroker(1)
	id := k.create(simple("a")).ID
	k.do(UpdateFeatures{Updates: []FeatureUpdate{{metadata.MetadataVersionFeature, 19, Upgrade}}})
	for _, dir := range []kafka.UUID{{0: 9, 15: 1}, kafka.DirLost} {
		k.do(AssignReplicasToDirs{1, epoch, []DirectoryAssignment{{dir, id, 0}}})
		if p := k.image.Topic("a").Partition(0); (p.Leader == 1) != (dir != kafka.DirLost) {
			t.Errorf("in %v, the leader is %d", dir, p.Leader)
		}
	}
}

func TestACLOperationsFitTheLevel(t *testing.T) {
	acl := readingACL("a", auth.Literal, "User:a")
	acl.Type, acl.Operation = auth.TransactionalIDType, auth.TwoPhaseCommit
	for level, known := range map[int16]bool{25: false, 26: true} {
		result := clusterAt(t, level).do(CreateACLs{[]auth.ACL{acl}}).(CreateACLsResult)
		if (result.Errs[0] == nil) != known {
			t.Errorf("level %d: %+v", level, result)
		}
	}
}

func TestMigrationFromZooKeeper(t *testing.T) {
	const none, running, awaited, finished = 0, 1, 2, 3
	for _, level := range []int16{19, 21, 25} {
		for _, state := range []int8{none, running, awaited, finished} {
			k, record := clusterAt(t, level), metadata.Record{Body: &metadata.ZkMigrationStateRecord{State: state}}
			k.apply(Decision{Records: []metadata.Record{record}})
			err, open := CheckFeatures(k.image), level < 25 && (state == running || state == awaited)
			if (err != nil) != open || open && !strings.Contains(err.Error(), "migration from ZooKeeper") {
				t.Errorf("level %d, state %d: %v", level, state, err)
			}
			kept := slices.ContainsFunc(slices.Collect(k.image.Records()), func(r metadata.Record) bool {
				got, ok := r.Body.(*metadata.ZkMigrationStateRecord)
				return ok && got.State == state
			})
			if kept != (level < 25 && state != none) {
				t.Errorf("level %d, state %d: in a snapshot: %v", level, state, kept)
			}
		}
	}
}

// Below level 17, a change record has no directories even if the number of replicas changes.
func TestReassignmentWithoutDirectories(t *testing.T) {
	k := clusterAt(t, 14)
	k.addBroker(1)
	k.addBroker(2)
	k.addBroker(3)
	k.create(assignedTo("t", 1, 2))
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		p, err := k.moved("t", false, replicas...)
		if err != nil || !slices.Equal(p.Replicas, replicas) || len(p.Directories) != len(replicas) {
			t.Errorf("reassignment to %v: %+v, %v", replicas, p, err)
		}
	}
}
