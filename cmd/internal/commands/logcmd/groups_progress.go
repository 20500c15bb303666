package logcmd

import (
	"cmp"
	"fmt"
	"slices"

	"tidemark/internal/offline/inspect"
)

// groupProgress says how many of the selected records of a topic a group has committed.
type groupProgress struct {
	Type     string `json:"type"` // "progress"
	Group    string `json:"group"`
	Topic    string `json:"topic"`
	Read     int64  `json:"readRecords"`
	Selected int64  `json:"selectedRecords"`
}

// printProgress counts the selected records below each committed offset. The records of a partition in which a group
// has no offset count as unread.
func (s *selection) printProgress(positions []*inspect.GroupPosition) error {
	type groupTopic struct{ group, topic string }
	var all []*groupProgress
	progressOf := map[groupTopic]*groupProgress{}
	byTopic := map[string][]*inspect.GroupPosition{}
	for _, p := range positions {
		if key := (groupTopic{p.Group, p.Topic}); progressOf[key] == nil {
			progressOf[key] = &groupProgress{Type: "progress", Group: p.Group, Topic: p.Topic}
			all = append(all, progressOf[key])
		}
		byTopic[p.Topic] = append(byTopic[p.Topic], p)
	}
	selected := map[string]int64{} // by topic
	status := s.each("groups", s.targets, func(scan partitionScan) error {
		here := slices.DeleteFunc(slices.Clone(byTopic[scan.target.Topic]), func(p *inspect.GroupPosition) bool {
			return !p.In(scan.target)
		})
		total, err := inspect.CountRead(s.FS, scan.target, scan.config, scan.wanted, scan.registry, here,
			func(p *inspect.GroupPosition, read int64) { progressOf[groupTopic{p.Group, p.Topic}].Read += read })
		selected[scan.target.Topic] += total
		return err
	})
	if s.readsCluster() {
		fmt.Fprintln(s.Env.Stderr, "note: the cluster shows only the groups that you may describe")
	}
	if len(all) == 0 {
		fmt.Fprintln(s.Env.Stderr, "note: found no group with a committed offset in the selected partitions")
	}
	for _, p := range all {
		p.Selected = selected[p.Topic]
		if s.JSON {
			status = cmp.Or(s.Emit(s.withOmitted(p, p.Topic)), status)
			continue
		}
		fmt.Fprintf(s.Env.Stdout, "%s has read %s of these %s in %s\n", tableWord(p.Group), numFmt.Number(p.Read),
			numFmt.Count(p.Selected, "record"), tableWord(p.Topic))
	}
	return status
}
