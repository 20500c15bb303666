package web

import (
	"time"

	"tidemark/internal/observe/timeline"
)

// maxWaits limits the open transactions that are listed.
const maxWaits = 5

// consumersPanel shows the consumer groups of a topic and the transactions that block them.
type consumersPanel struct {
	Waits      []blockedOffset
	MoreWaits  int64
	Groups     []groupRow
	GroupCount int    // may exceed len(Groups)
	GroupsErr  string `json:"Gap"` // why groups may be missing
}

// blockedOffset is the offset at which read_committed consumers of a partition are blocked.
type blockedOffset struct {
	Partition string
	Offset    link
	Holder    blockingTxn
}

// blockingTxn is the open transaction that keeps a last stable offset from advancing.
type blockingTxn struct {
	ID         clientName // empty if another node coordinates the transaction
	ProducerID int64
	Since      string // empty if unknown
}

type groupRow struct {
	Name            clientName
	ID              string // the full group id; empty if too long for a URL
	Lag             string
	OldestUnread    link  `json:"ReadUpTo"`
	Unread, Deleted int64 // see survey.Lag
	Partial         bool  // Unread is a lower bound
	MayBeMarkers    bool
}

// consumersPanel returns nil if there is nothing to show.
func (v *view) consumersPanel(r consumerState) *consumersPanel {
	if len(r.groups)+len(r.stable) == 0 && r.groupsErr == nil {
		return nil
	}
	c := &consumersPanel{MoreWaits: int64(max(len(r.stable)-maxWaits, 0)), GroupCount: len(r.groups)}
	if r.groupsErr != nil {
		c.GroupsErr = r.groupsErr.Error()
	}
	for _, s := range atMost(r.stable, maxWaits) {
		offset := link{Text: "offset " + itoa(s.FirstOffset), Address: v.recordsURL(s.Partition, s.FirstOffset, showRecords)}
		c.Waits = append(c.Waits, blockedOffset{nameOf(v.topic, int64(s.Partition)), offset, v.blockingTxn(s)})
	}
	for _, g := range atMost(r.groups, maxRows) {
		row := groupRow{Name: newClientName(g.group), Lag: describeLag(g), Unread: g.Records, Deleted: g.Deleted,
			Partial: g.Partial, MayBeMarkers: g.MayBeMarkers}
		if len(g.group) <= maxParameter {
			row.ID = g.group
		}
		if g.OldestMs > 0 {
			row.OldestUnread = link{Text: v.format(g.OldestMs, time.DateTime),
				Address: v.recordsURL(g.oldest.Partition, g.oldest.Offset, showRecords)}
		} else if g.CaughtUp() && !g.beyondEnd {
			row.OldestUnread.Text = "none"
		}
		c.Groups = append(c.Groups, row)
	}
	return c
}

func (v *view) blockingTxn(s stableOffset) blockingTxn {
	h := blockingTxn{ID: newClientName(s.ID), ProducerID: s.ProducerID}
	if s.Since != unset {
		h.Since = v.formatTime(s.Since)
	}
	return h
}

// describeLag states a group's lag in time.
func describeLag(g *groupProgress) string {
	switch {
	case g.OldestMs == 0 && g.Missed():
		return "has missed records"
	case g.MayBeMarkers && g.Records == g.Deleted && !g.Partial && !g.beyondEnd:
		return "has nothing left to read"
	case g.CaughtUp() && !g.beyondEnd:
		return "up to date"
	case g.OldestMs == 0:
		return "time unknown"
	case g.Undated || g.Partial:
		return "lags by at least " + numFmt.Span(g.ageMs)
	case g.ageMs < timeline.Second:
		return "lags by less than 1 s"
	}
	return "lags by " + numFmt.Span(g.ageMs)
}
