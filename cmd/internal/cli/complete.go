package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// completionTimeout limits how long the shell waits for a cluster.
const completionTimeout = 2 * time.Second

// topicName matches the legal names, which are safe to pass to a shell.
var topicName = LazyRegexp(`^[\w.-]+$`)

// TopicCompletion completes topic names from the cluster of a command's --bootstrap-server and --command-config.
func TopicCompletion(env *Env) cobra.CompletionFunc {
	return func(c *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		bootstrap, file := c.Flag("bootstrap-server"), c.Flag("command-config")
		if bootstrap == nil || file == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		cluster := Connection{Bootstrap: bootstrap.Value.String(), File: file.Value.String()}
		return cluster.CompleteTopics(c.Context(), env, prefix)
	}
}

// CompleteTopics completes the last element of a comma-separated list of topics. It is silent if that fails.
func (c Connection) CompleteTopics(ctx context.Context, env *Env, prefix string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	silent := *env
	silent.Stderr, silent.OnDefaultConfig, silent.Connections = io.Discard, nil, nil
	result := make(chan []kmsg.MetadataResponseTopic, 1)
	go func() { result <- c.topics(ctx, &silent) }() // DNS lookups and the first login ignore the context
	var topics []kmsg.MetadataResponseTopic
	select {
	case topics = <-result:
	case <-ctx.Done():
	}
	start := strings.LastIndexByte(prefix, ',') + 1
	var found []string
	for _, t := range topics {
		name, typed := OrNull(t.Topic), prefix[start:]
		if strings.HasPrefix(name, typed) && topicName().MatchString(name) && (typed != "" || !t.IsInternal) {
			found = append(found, prefix[:start]+name)
		}
	}
	slices.Sort(found)
	return found, cobra.ShellCompDirectiveNoFileComp
}

// topics returns nil after any error.
func (c Connection) topics(ctx context.Context, env *Env) []kmsg.MetadataResponseTopic {
	settings, err := c.Load(env)
	if err != nil {
		return nil
	}
	admin, err := NewQuietAdmin(env, settings)
	if err != nil {
		return nil
	}
	defer admin.Close()
	if response := admin.MetadataForAdvice(ctx); response != nil {
		return response.Topics
	}
	return nil
}
