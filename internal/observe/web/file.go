package web

import (
	"context"
	"time"

	"tidemark/internal/observe/timeline"
)

// File writes the views of the page as sections of one document. A file gets passed around, so it holds no record and
// no script.
type File struct {
	*HTML
	Source Source
	Now    time.Time // in the zone of the document
}

func (f File) view(anchor string) *view {
	q, _ := parseQuery(nil, f.Now)
	return &view{HTML: f.HTML, query: q, source: f.Source, cache: new(timeline.Cache), anchor: anchor}
}

// Front writes what needs attention, and the topics.
func (f File) Front(ctx context.Context) { f.view("top").front(ctx) }

// Topic writes the sum of a topic's partitions.
func (f File) Topic(ctx context.Context, anchor, topic string) error {
	v := f.view(anchor)
	v.topic = topic
	return v.topicPage(ctx, f.Source.Partitions(topic))
}

// Partition writes one partition. No other goroutine may use its log.
func (f File) Partition(ctx context.Context, anchor string, p Partition) error {
	v := f.view(anchor)
	v.topic, v.partition = p.Topic, int64(p.ID)
	return v.topicPage(ctx, []Partition{p})
}
