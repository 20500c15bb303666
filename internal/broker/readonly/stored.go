package readonly

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strconv"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// A read-only broker enforces the stored ACLs, but does not throttle clients, and ignores stored TLS and SASL configs.
// If a share group has no stored state, as in the files of a standby, it starts at "latest" and gets no old records.

// readStoredMetadata reads the metadata logs of all log directories and keeps the most recent one. It supplies the ids,
// configs and partition counts of the topics that were found. If there is no metadata log, topics get the configs that
// the broker was started with.
func (f *Inventory) readStoredMetadata() {
	f.stored = metadata.NewImage()
	for _, dir := range f.dirs {
		image, err := metalog.ReadImage(f.fs, dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			f.unreadable = err
			f.log.Warn("part of the metadata log cannot be read, so the latest changes may be missing",
				"dir", dir, "error", err)
		}
		if f.storedIn == "" || cmp.Or(cmp.Compare(image.Epoch(), f.stored.Epoch()),
			cmp.Compare(image.Offset(), f.stored.Offset())) > 0 {
			f.stored = image
			f.storedIn = dir
		}
	}
	if f.storedIn == "" && (len(f.buckets) == len(f.given) || len(f.backupConfigs) > 0) {
		return
	}
	if f.storedIn == "" {
		f.log.Info("there is no metadata log: topics get the default configs, and their directories determine the number " +
			"of partitions")
		return
	}
	f.log.Info("using the topic configs from the metadata log", "dir", f.storedIn, "offset", f.stored.Offset(),
		"topics", f.stored.NumTopics())
	for _, topic := range slices.Sorted(maps.Keys(f.ids)) {
		if stored := f.stored.Topic(topic); stored != nil && f.storedTopic(topic) == nil {
			f.log.Warn("the directories belong to an older topic of that name than the one in the metadata log, so its "+
				"configs are unknown",
				"topic", topic, "id", f.ids[topic].String(), "id_in_metadata", stored.ID.String())
		}
	}
}

// has reports whether the metadata log knows the topic and one of its partitions was found.
func (f *Inventory) has(topic string) bool {
	for tp := range f.paths {
		if tp.Topic == topic {
			return f.storedTopic(topic) != nil
		}
	}
	return false
}

// storedTopic returns a topic from the metadata log. It returns nil if the topic is unknown, or if the directories
// belong to another topic of the same name.
func (f *Inventory) storedTopic(topic string) *metadata.Topic {
	stored := f.stored.Topic(topic)
	if id, known := f.ids[topic]; stored != nil && known && stored.ID != id {
		return nil
	}
	return stored
}

// storedPartitions returns a topic's partition count from the metadata log or a bucket, or 0 if it is unknown.
func (f *Inventory) storedPartitions(topic string) int32 {
	stored := f.storedTopic(topic)
	if stored == nil {
		return f.inBuckets[topic].partitions
	}
	return int32(stored.NumPartitions())
}

// topicConfigs returns a topic's configs from the metadata log, a backup or a bucket.
func (f *Inventory) topicConfigs(topic string) map[string]string {
	configs, inBackup := f.backupConfigs[topic]
	if !inBackup {
		configs = f.inBuckets[topic].configs
	}
	if f.storedTopic(topic) != nil {
		configs = f.stored.Config(metadata.TopicConfigs(topic)).Map()
	}
	return f.withTiering(topic, maps.Clone(configs))
}

// storedConfigs returns the configs in the metadata log that affect the served data: configs of the topics that were
// found, group configs, and broker configs that are defaults for topics. The node's listeners and limits do not apply
// to a read-only broker.
func (f *Inventory) storedConfigs(node int32) []metadata.Record {
	var records []metadata.Record
	add := func(r metadata.ConfigResource, key, value string) {
		records = append(records, metadata.Record{Body: &metadata.ConfigRecord{
			ResourceType: r.Type, ResourceName: r.Name, Name: key, Value: &value}})
	}
	found := map[string]bool{}
	for tp := range f.paths {
		found[tp.Topic] = true
	}
	for topic := range found {
		for key, value := range f.topicConfigs(topic) {
			add(metadata.TopicConfigs(topic), key, value)
		}
	}
	self := strconv.Itoa(int(node))
	for r, stored := range f.stored.ConfigResources() {
		for key, value := range stored.All() {
			ofThisBroker := r.Type == metadata.ResourceBroker && (r.Name == "" || r.Name == self)
			if r.Type == metadata.ResourceGroup || ofThisBroker && config.IsTopicDefault(key) {
				add(r, key, value)
			}
		}
	}
	return records
}

// storedClients returns the users, tokens and quotas in the metadata log, so that clients can describe them.
func (f *Inventory) storedClients() (records []metadata.Record) {
	for r := range f.stored.Records() {
		switch r.Body.(type) {
		case *metadata.UserScramCredentialRecord, *metadata.DelegationTokenRecord, *metadata.ClientQuotaRecord:
			records = append(records, r)
		}
	}
	return records
}

// StoredImage returns the image of the metadata log, which holds the users and ACLs. It is empty if there is no such
// log.
func (f *Inventory) StoredImage() *metadata.Image { return f.stored }
