package deadletter

import (
	"fmt"
	"log/slog"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// agreementKey is the config with which a topic agrees to take dead letters.
const agreementKey = "errors.deadletterqueue.group.enable"

// Enabled reports whether the feature levels allow dead letters.
func Enabled(image *metadata.Image) bool {
	return metadata.SupportsDeadLetters(image.FeatureLevel(metadata.ShareVersionFeature))
}

// Obstacle says why a group gets no dead letters, and what helps.
type Obstacle struct{ Cause, Advice string }

func (o *Obstacle) Error() string { return o.Cause + ": " + o.Advice }

// Check returns the dead-letter topic that the configs of a group name, and what keeps letters from it, if anything.
// Kafka accepts the name in all of these cases, and finds out with each letter.
func Check(image *metadata.Image, rules config.DeadLetterTopics, group metadata.ConfigResource) (string, *Obstacle) {
	topic, _ := image.Config(group).Get(config.DeadLetterTopicKey)
	switch topic = config.Trim(topic); {
	case topic == "" || group.Type != metadata.ResourceGroup:
		return "", nil
	case !Enabled(image):
		return topic, &Obstacle{"share.version is below 2", "upgrade share.version to 2 with kafka-features, which " +
			"closes the way back to Kafka 4.3"}
	}
	return topic, checkTopic(image, rules, topic)
}

// warnedGroups limits the lines of one call of WarnOfObstacles.
const warnedGroups = 10

// WarnOfObstacles logs the groups among some resources that name a dead-letter topic in vain.
func WarnOfObstacles(log *slog.Logger, image *metadata.Image, node *config.Node, resources []metadata.ConfigResource) {
	const message = "a share group gets no dead letters"
	found := 0
	for _, r := range resources {
		if topic, obstacle := Check(image, node.DeadLetterTopics(), r); obstacle != nil {
			if found++; found <= warnedGroups {
				log.Warn(message, "group", r.Name, "topic", topic, "reason", obstacle.Error())
			}
		}
	}
	if found > warnedGroups {
		log.Warn(message, "further_groups", found-warnedGroups)
	}
}

func checkTopic(image *metadata.Image, rules config.DeadLetterTopics, topic string) *Obstacle {
	const rename = "set the group's " + config.DeadLetterTopicKey + " to another topic"
	agrees, _ := image.Config(metadata.TopicConfigs(topic)).Get(agreementKey)
	switch exists := image.Topic(topic) != nil; {
	case topic == "":
		return &Obstacle{"the group no longer names a dead-letter topic", "set its " + config.DeadLetterTopicKey}
	case strings.HasPrefix(topic, "__"):
		return &Obstacle{"the topic's name begins with two underscores", rename}
	case config.CheckTopicName(topic) != nil:
		return &Obstacle{"no topic can have that name", rename}
	case !strings.HasPrefix(topic, rules.Prefix):
		return &Obstacle{fmt.Sprintf("the topic's name does not begin with %q", rules.Prefix),
			rename + ", or change the brokers' errors.deadletterqueue.topic.name.prefix"}
	case !exists && !rules.Create:
		return &Obstacle{"the topic does not exist", "create it with " + agreementKey + "=true"}
	case exists && !strings.EqualFold(config.Trim(agrees), "true"):
		return &Obstacle{"the topic does not agree to take dead letters", "set its config " + agreementKey + "=true"}
	}
	return nil
}
