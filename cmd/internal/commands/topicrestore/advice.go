package topicrestore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
)

const (
	adviceForOtherRecords = "pass --as to restore to another name. To use this name, stop the topic's producers and " +
		"consumers, save its records in another topic with tidemark copy-topic, delete it, run this command again, and " +
		"copy the saved records back"
	// A copy of such a topic would include restored records, which would then come back twice.
	adviceForPartialRestore = "pass --as to restore to another name. To use this name, stop the topic's producers and " +
		"consumers, save their records elsewhere, delete the topic, and run this command again; tidemark log cat --json " +
		"shows the producer of each record"
	adviceForLostState = "to resume that run, pass the same --checkpoint-file as it did, if any. Otherwise pass --as " +
		"to restore to another name, or delete the topic and run this command again"
)

// adviseNewerRecords prints how to add the records that the restore point lacks from the directories of the deleted
// topic. The command leaves out the restored records, so it duplicates none.
func (r *topicRestore) adviseNewerRecords() {
	var starts, producers []string
	for i, c := range r.continuations {
		start := c.others
		for _, id := range slices.Sorted(maps.Keys(c.byProducer)) {
			start = min(start, c.byProducer[id])
			producers = append(producers, fmt.Sprintf("%d:%d=%d", i, id, c.byProducer[id]))
		}
		if start < c.others {
			producers = append(producers, fmt.Sprintf("%d=%d", i, c.others))
		}
		if start > 0 {
			starts = append(starts, fmt.Sprintf("%d=%d", i, start))
		}
	}
	command := r.Connection.Command("copy-topic", r.Settings).Flag("--from", "127.0.0.1:9192").Flag("--topic", r.Topic)
	if r.topic.ID != kafka.ZeroUUID { // the directories may be those of a later topic with the same name
		command = command.Flag("--topic-id", r.topic.ID.String())
	}
	if r.As != r.Topic {
		command = command.Flag("--as", r.As)
	}
	command = command.Add("--append")
	if starts != nil {
		command = command.Flag("--start-offsets", strings.Join(starts, ","))
	}
	if producers != nil {
		command = command.Flag("--producer-offsets", strings.Join(producers, ","))
	}
	r.warn(warning("newer-records", "records that were written in the %s since the restore point are not restored. If "+
		"the brokers still have the directories %s-*-delete, save them now, serve them with tidemark serve --read-only "+
		"DIR --listen 127.0.0.1:9192 --set tidemark.admin.listener=, and after the restore, before you start the "+
		"producers, run: %s",
		human.FormatDuration(r.source().AgeMs), r.Topic, command))
}
