package groups

import (
	"context"

	"tidemark/cmd/internal/cli"
)

// rejectOtherType fails if the group has another type than t, and would reject the new offsets. Inactive consumer and
// streams groups accept each other's commits. A group that cannot be described is left to the commit.
func (c *client) rejectOtherType(ctx context.Context, t groupType, id string) error {
	for _, other := range []struct {
		groupType
		describe func(context.Context, string) (describedGroup, error)
	}{{consumerGroups, c.describeConsumerGroup}, {shareGroups, c.describeShare}, {streamsGroups, c.describeStreams}} {
		if other.groupType == t {
			continue
		}
		g, err := other.describe(ctx, id)
		if err == nil && g.state != "Dead" && (t == shareGroups || other.groupType == shareGroups || !g.inactive()) {
			return cli.Fail(classRuntime, "Group %s is not a %s group. It is a %[3]s group, so reset it with "+
				"kafka-%[3]s-groups.", id, t, other.groupType)
		}
	}
	return nil
}
