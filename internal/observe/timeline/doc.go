// Package timeline describes a log over time: how much was written when, what retention deletes next, and how well the
// indexes serve lookups. The web UI and "tidemark log histogram" show its results.
//
// [Log.AddTo] trusts the indexes and triggers no verification, so its cost depends on the number of bars and not on the
// size of the log. For each edge of a bar it finds the two index entries that enclose the first record at or after that
// time. If they are close together for the length of a bar, it interpolates, and their distance is the uncertainty of
// the bar. Otherwise it reads the log between them, within the budget of an [Estimator].
//
// A time index holds only the running maximum timestamp of its segment, so the bars count each record at that maximum,
// and their bounds apply to that count. An index does not show how late an out-of-order record is. Each segment is
// positioned independently, so one wrong clock cannot shift the rest of the log. [Log.CountInto] reads the records
// instead and counts each at its own timestamp; a [Tally] does the same before the bars are known.
// An edge is the time at which one bar ends and the next begins. A record is late if its timestamp does not exceed
// that of an earlier record. Timestamps are Unix milliseconds, and a "pos" is a byte position in a log file.
//
// Remote segments cost no requests to object storage: their times are estimated from the remote log metadata, until
// [LoadRemoteIndexes] downloads their indexes.
//
// In a large log or a remote segment, a pause of less than about three index intervals can be invisible.
package timeline
