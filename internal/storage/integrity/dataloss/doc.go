// Package dataloss decides whether a log has lost data, for the broker and for "tidemark log verify". [Dir.Existed]
// reports whether a log existed. [Log.Start], [Log.Gaps] and [Log.End] determine which offsets it must contain. Only
// the Read functions access files.
//
// A broker acts only on a [Bound] that is certain, because a false alarm can keep a partition offline. Verify also
// reports uncertain bounds. Add a case to TestLossDetection for each new rule.
//
// Some holes go unnoticed:
//
//   - In a compacted log, the broker misses a hole if the file tidemark.segments was removed too, if the hole lies
//     above the recovery point after a crash, or if Kafka has since rolled or compacted the log.
//   - In a tiered log, the broker assumes that missing first segments are in object storage. They count as a hole only
//     after a clean shutdown of Tidemark.
package dataloss
