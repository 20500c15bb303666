package web

import (
	"context"
	"time"

	"tidemark/internal/observe/timeline"
)

// File computes the views of the page as sections of one document. A file gets passed around, so it holds no record and
// no script. The results refer to no log, so a log may be closed before they are rendered.
type File struct {
	Source Source
	Now    time.Time // in the zone of the document
}

func (f File) view(anchor string) *view {
	q, _ := parseQuery(nil, f.Now)
	return &view{query: q, source: f.Source, cache: new(timeline.Cache), anchor: anchor}
}

// Front returns what needs attention, and the topics.
func (f File) Front(ctx context.Context) *FrontPage { return f.view("top").frontPage(ctx) }

// Topic returns the sum of a topic's partitions.
func (f File) Topic(ctx context.Context, anchor, topic string) (*TopicPage, error) {
	v := f.view(anchor)
	v.topic = topic
	return v.topicPage(ctx, f.Source.Partitions(topic))
}

// Partition returns one partition. No other goroutine may use its log.
func (f File) Partition(ctx context.Context, anchor string, p Partition) (*TopicPage, error) {
	v := f.view(anchor)
	v.topic, v.partition = p.Topic, int64(p.ID)
	return v.topicPage(ctx, []Partition{p})
}
