package web

import "context"

// maxRows limits the tables and lists of a topic's page.
const maxRows = 50

// TopicPage is the data of the template "topic.html": a topic, or one of its partitions. A nil part is omitted.
type TopicPage struct {
	Heading   heading
	Tabs      []tab
	Problems  []string
	Drawn     bool      // the heading's statistics and the chart were computed
	Coverage  *coverage // set only in the chart of one broker
	Omissions omissions `json:"-"`
	Controls  controls
	Chart     *chart // nil if there is no record that can be read
	Form      *timeForm

	Find       *findForms
	Reset      *resetPanel
	Replays    []string     `json:",omitempty"` // where a lookup of the selected time also leads to older records
	Trace      *lookupTrace `json:"Walk"`
	Records    *recordList
	Consumers  *consumersPanel
	Lookups    *lookupsPanel
	Retention  *retentionPanel
	Tiers      *tieringPanel
	Partitions *partitionTable
}

type heading struct {
	Anchor    string // section anchor in a static report
	Name      link
	Partition string // partition number, if Name has only the topic

	Bytes, Offsets, Segments int64
	RemoteBytes              int64  // the part of Bytes that has no local copy
	Partitions, Of           int    // number of partitions in these figures, and of those selected
	Newest                   string // the time of the newest record, if there is one
}

// localPage builds the page from local logs alone. The positions function is called once they are loaded.
func (v *view) localPage(ctx context.Context, all []Partition, positions func() groupPositions) (*TopicPage, error) {
	selected, err := v.selectedPartitions(all)
	if err != nil {
		return nil, err
	}
	storeCtx, cancel := v.storeContext(ctx)
	defer cancel()
	if err := v.load(ctx, storeCtx, selected); err != nil {
		return nil, err
	}
	v.readTimeRange(ctx)
	v.makeBars()
	if v.inReport() && v.partition != unset && v.bars != nil {
		v.at = v.First + (v.Last-v.First)/2
	}
	var rows []int32
	for _, p := range atMost(v.loaded, maxSegmentRows) {
		rows = append(rows, p.ID)
	}
	part, err := v.describeLoaded(ctx, rows)
	if err != nil {
		return nil, err
	}
	v.combine([]topicPart{part})
	return v.topicPage(positions(), len(selected)), nil
}

// topicPage builds the page from the combined parts, which should cover a number of partitions. The result contains no
// records.
func (v *view) topicPage(positions groupPositions, partitions int) *TopicPage {
	state := v.consumerState(positions)
	page := &TopicPage{Drawn: true, Heading: v.heading(), Problems: atMost(v.problems, maxRows), Controls: v.controls(),
		Consumers: v.consumersPanel(state), Tiers: v.tieringPanel()}
	page.Heading.Of, page.Replays = partitions, v.replays()
	if v.bars != nil {
		page.Chart, page.Form = v.chart(state), v.timeForm()
		page.Lookups, page.Retention = v.lookupsPanel(), v.retentionPanel()
	}
	if len(v.shown) > 0 {
		page.Trace = v.shown[v.tracedPartition(v.shown)].Trace
	}
	if len(v.shown) > 1 {
		page.Partitions = v.partitionTable()
	}
	return page
}

func (v *view) heading() heading {
	h := heading{Anchor: v.anchor, Name: link{Text: v.name()}, Bytes: v.Bytes, Segments: int64(v.Segments),
		RemoteBytes: v.RemoteBytes, Partitions: len(v.shown)}
	if !v.inReport() && v.partition != unset {
		h.Name, h.Partition = link{Text: v.topic, Address: v.chartURL("partition", "")}, itoa(v.partition)
	}
	for _, p := range v.shown {
		h.Offsets += p.End - p.Start
	}
	if v.Last != unset {
		h.Newest = v.formatTime(v.Last)
	}
	return h
}
