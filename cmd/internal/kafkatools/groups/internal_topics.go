package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

// streamsTopic matches the name suffixes of Kafka Streams internal topics.
var streamsTopic = cli.LazyRegexp(`(-changelog|-repartition|-subscription-(registration|response)-topic|` +
	`.-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)

// namedAsInternal reports whether a topic has the name that Kafka Streams gives an internal topic of the application.
func namedAsInternal(topic, application string) bool {
	return strings.HasPrefix(topic, application+"-") && streamsTopic().MatchString(topic)
}

// sendDeleteTopics deletes topics, and returns the outcome for each.
func (c *client) sendDeleteTopics(ctx context.Context, names []string) ([]kmsg.DeleteTopicsResponseTopic, error) {
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames = slices.Compact(slices.Sorted(slices.Values(names)))
	for _, name := range request.TopicNames {
		request.Topics = append(request.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	response, err := cli.Send[*kmsg.DeleteTopicsResponse](ctx, c.admin, "deleteTopics", request)
	if err != nil {
		return nil, err
	}
	return response.Topics, nil
}

// deleteInternal deletes topics. It returns those that could not be deleted, and the first error. A topic that
// does not exist gives the error only if there is no other.
func (c *client) deleteInternal(ctx context.Context, names []string) (remain []string, first *cli.Failure) {
	if len(names) == 0 {
		return nil, nil
	}
	outcomes, err := c.sendDeleteTopics(ctx, names)
	if err != nil {
		return names, cli.AsFailure(err)
	}
	for _, t := range outcomes {
		if f := cli.APIFailure(t.ErrorCode, t.ErrorMessage); f != nil {
			remain = append(remain, cli.OrNull(t.Topic))
			if first == nil || first.Code == cli.CodeUnknownTopic {
				first = f
			}
		}
	}
	hashOrder(remain)
	return remain, first
}

// internalTopics returns the topics that may be deleted together with a streams group. A topology can declare any topic
// as internal, so the name must also follow the Streams convention. Input topics are never included.
func (c *groupsCommand) internalTopics(ctx context.Context, id string) (names []string) {
	g, err := c.describeStreams(ctx, id)
	if f := cli.AsFailure(cli.ExecutionFailure(err)); f != nil {
		c.printError("Retrieving internal topics failed due to "+f.Message, f)
		return nil
	}
	for i := range g.streams.Topology.Subtopologies {
		s := &g.streams.Topology.Subtopologies[i]
		names = appendTopics(appendTopics(names, s.RepartitionSourceTopics), s.StateChangelogTopics)
	}
	input := g.readTopics(false)
	return slices.DeleteFunc(names, func(name string) bool {
		if slices.Contains(input, name) {
			return true
		}
		if namedAsInternal(name, id) {
			return false
		}
		c.printError("The internal topic '"+name+"' is not inferred as internal and thus will not be deleted with the "+
			"group '"+id+"'.", nil)
		return true
	})
}

// deleteAfterReset deletes the topics selected by --delete-internal-topic or --delete-all-internal-topics.
func (c *groupsCommand) deleteAfterReset(ctx context.Context, id string) {
	names := c.internalTopic.Values()
	if c.allInternalTopics.Has() {
		names = c.internalTopics(ctx, id)
	}
	failed := "Deleting internal topics for group '" + id + "' failed "
	switch _, f := c.deleteInternal(ctx, names); {
	case f == nil:
	case f.Code == cli.CodeUnknownTopic:
		c.printErrorIf(false, failed+"because the topics do not exist.", nil)
	default:
		c.printError(failed+"due to "+f.String(), cli.AsFailure(cli.ExecutionFailure(f)))
	}
}

// deleteWithGroups deletes the internal topics of deleted groups, and returns a report for the end of the output.
func (c *groupsCommand) deleteWithGroups(ctx context.Context, deleted []string, topics map[string][]string) string {
	var done []string
	failures := ""
	for _, id := range deleted {
		remain, f := c.deleteInternal(ctx, topics[id])
		for _, name := range remain {
			fmt.Fprintln(c.env.Stdout, "Failed to delete internal topic: "+name)
		}
		if f != nil && f.Code != cli.CodeUnknownTopic {
			c.errorCount++
		}
		if f != nil {
			failures += "* Internal topics of the streams group '" + id + "' could not be deleted due to: " + f.String() + "\n"
		} else if len(topics[id]) > 0 {
			done = append(done, id)
		}
	}
	switch {
	case failures != "":
		return "Deletion of some associated internal topics failed:\n" + failures
	case done != nil:
		return "Deletion of associated internal topics of the streams groups (" + quoted(done) + ") was successful.\n"
	}
	return ""
}
