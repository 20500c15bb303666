// Package recovery decides what a log keeps when it is opened, and brings its directory into that state. It works in
// three steps:
//
//  1. [Recovery.Survey] reads the directory, and returns what it has found as plain data (survey*.go). After a clean
//     shutdown it reads the small files and the end of the last segment. After a crash it also verifies every batch,
//     starting at the segment that holds the recovery point.
//  2. [Decide] turns the [Survey] into a [Plan], without any I/O (plan*.go). It is the only place that decides what a
//     log keeps. Start reading there.
//  3. [Recovery.Apply] carries the plan out, in an order that another crash may interrupt anywhere (apply*.go).
//
// The batches are read only once. The survey therefore also derives the indexes, producer snapshots and leader epochs,
// and keeps them in memory for Apply. Two writes cannot wait that long; see [Options.WriteBack].
//
// Package commitlog then opens the log on the resulting segments. It carries out [Plan.Truncation], because a follower
// needs the same truncation while it runs.
//
// Source: LogLoader of Kafka 4.3.1, which truncates a log at its first bad batch.
package recovery
