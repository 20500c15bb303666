package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
)

// The command that undoes a reset restores neither the metadata of a commit, nor a share group's acknowledgments, nor
// deleted internal topics. An offset that retention has passed becomes the start of the log.

// explainUndo prints a shell command that restores the previous offsets in the partitions of a plan. It is called
// before the commit, because a commit that fails or times out may still have changed some offsets.
func (c *client) explainUndo(t groupType, plan resetPlan) {
	if len(plan.offsets) == 0 {
		return
	}
	command := shell.Tidemark("kafka-"+string(t)+"-groups").Flag("--bootstrap-server", c.settings["bootstrap.servers"])
	if c.configName != "" {
		command = command.Flag("--command-config", c.configName)
	}
	command = command.Add("--group " + printableWord(plan.group)).Add("--reset-offsets --execute --from-file - <<'EOF'")
	var rows strings.Builder
	for _, p := range slices.SortedFunc(slices.Values(plan.partitions()), comparePartitions) {
		offset, ok := plan.previous[p]
		if !ok {
			offset = noOffset
		}
		fmt.Fprintf(&rows, "%s,%d,%s\n", p.Topic, p.ID, offsetText(offset))
	}
	c.env.Advise("to restore the previous offsets, run:\n%s\n%sEOF", command, &rows)
}

// printableWord quotes a name for a POSIX shell. printf produces the characters that the tool's output would escape.
func printableWord(name string) string {
	var word strings.Builder
	start := 0
	for i, r := range name {
		if text := string(r); printable.Except(text, "\n") != text {
			word.WriteString(shell.Quote(name[start:i]) + `"$(printf '`)
			for _, b := range []byte(text) {
				fmt.Fprintf(&word, `\%03o`, b)
			}
			word.WriteString(`')"`)
			start = i + len(text)
		}
	}
	return word.String() + shell.Quote(name[start:])
}

// applyPlan commits the offsets of a group that is not a share group, and deletes those that are noOffset.
func (c *client) applyPlan(ctx context.Context, plan resetPlan) error {
	var commits []targetOffset
	var deletions []cli.Partition
	for _, o := range plan.offsets {
		_, committed := plan.previous[partitionKey(o.Partition)]
		if o.offset != noOffset {
			commits = append(commits, o)
		} else if committed {
			deletions = append(deletions, o.Partition)
		}
	}
	if len(commits) > 0 {
		if err := c.setOffsets(ctx, plan.group, commits); err != nil {
			return err
		}
	}
	if len(deletions) == 0 {
		return nil
	}
	_, failure, err := c.deleteOffsetsOf(ctx, plan.group, deletions)
	if failure == nil && err == nil {
		return nil
	}
	c.env.Advise("%d offsets were committed, but the %d rows with none were not all applied; they delete offsets, which "+
		"needs Delete permission on the group", len(commits), len(deletions))
	if failure != nil {
		return failure
	}
	return err
}
