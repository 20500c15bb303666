// Package tidemark stores logs in Kafka's format inside a Go program, without a broker. You can append records, read
// them from an offset, and find them by key or time.
//
// A [Store] is a log directory, like an entry of Kafka's log.dirs, and a [Log] is one partition in it. A Store writes
// the same bytes as Kafka 4.3.1, so kafka-dump-log and Tidemark's offline tools can read its files. [OpenReadOnly]
// reads the directory of a Kafka or Tidemark broker, even a running one, without changing it.
//
//	store, err := tidemark.Open("events", tidemark.Options{})
//	log, err := store.Create("orders", 0)
//	offset, err := log.Append(tidemark.Record{Key: []byte("k"), Value: []byte("v")})
//	found, ok, err := log.OffsetForTime(time.Now().Add(-time.Hour))
//	for r, err := range log.Read(found.Offset) { … }
//	for r, err := range log.Find(ctx, tidemark.Query{Key: []byte("k")}) { … }
//
// All methods are safe for concurrent use, and readers do not wait for appends.
//
// An appended record is in the operating system's page cache, so it survives a crash of the process. It survives a
// power loss after [Log.Flush] or [Store.Close]. Full segments are flushed in the background.
//
// To run a whole broker in a test, see package tidemarktest.
package tidemark
