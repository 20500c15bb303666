// Package ownership decides whether a node may use the directories that it is given, and then makes them its own. Its
// rule is that nothing is written before the last refusal, so whoever wrote a refused directory can still use it.
//
// A start goes through these steps. Only the last one writes.
//
//  1. [Open] locks the directories.
//  2. One of [Dirs.CheckForSingleNode], [Dirs.CheckForMember] and [Dirs.CheckForController] judges their files.
//  3. The caller gets the metadata into memory: from the log in [Dirs.Home], or from the controllers.
//  4. A single node compares the directories with it by [Dirs.CheckAlone], [Dirs.CheckStraysOfSingleNode] and
//     [Dirs.FindLost]; a sole controller by [Dirs.CheckStraysOfController].
//  5. [Dirs.Claim] formats the new ones.
//
// One of several controllers learns the metadata only by taking part in the quorum. So it calls
// [Dirs.CheckStraysOfVoter] after Claim, but before it touches a partition.
//
// A start that fails calls [Dirs.Withdraw]. A refusal is a [RefusedError]; add each new one to the broker's
// TestRefusedStartsChangeNothing.
//
// Concurrency: the steps run on one goroutine. After Claim, the methods that only report are safe for concurrent use.
package ownership
