package broker

import (
	"maps"
	"sync/atomic"

	"tidemark/internal/commitlog"
	"tidemark/internal/config"
)

// topicConfigs remembers the last result of config.Node.Topic. A start asks once for each partition, and most of them
// have the same overrides as the one before.
type topicConfigs struct {
	last atomic.Pointer[resolvedTopic]
}

type resolvedTopic struct {
	node      *config.Node
	overrides map[string]string
	log       commitlog.Config
	err       error
}

func (c *topicConfigs) resolve(node *config.Node, overrides map[string]string) (commitlog.Config, error) {
	r := c.last.Load()
	if r == nil || r.node != node || !maps.Equal(r.overrides, overrides) {
		r = &resolvedTopic{node: node, overrides: overrides}
		r.log, r.err = node.Topic(overrides)
		c.last.Store(r)
	}
	return r.log, r.err
}
