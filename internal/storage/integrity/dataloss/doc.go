// Package dataloss decides whether a log has lost data, for the broker and for "tidemark log verify". [Dir.Existed]
// reports whether a log existed. [Log.Start], [Log.Gaps] and [Log.End] determine which offsets it must contain. Only
// the Read functions access files.
//
// A broker acts only on a [Bound] that is certain, because a false alarm can keep a partition offline. Verify also
// reports uncertain bounds. Add a case to TestLossDetection for each new rule.
package dataloss
