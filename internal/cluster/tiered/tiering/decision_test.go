package tiering

import (
	"strings"
	"testing"

	"tidemark/internal/config"
	"tidemark/internal/storage/tier"
)

// factsOf returns the facts of a leader that is behind at startup, in the epoch after the bucket's, changed by words.
func factsOf(words string) checkResults {
	f := checkResults{leads: true, replicated: true, recovery: config.RecoveryNone, startup: true, behind: true,
		epochsAhead: 1}
	changes := map[string]func(){
		"follower":    func() { f.leads = false },
		"unclean":     func() { f.unclean = true },
		"empty":       func() { f.empty = true },
		"sole":        func() { f.replicated = false },
		"copied":      func() { f.copied = true },
		"bucket":      func() { f.recovery = config.RecoveryBucket },
		"local":       func() { f.recovery = config.RecoveryLocal },
		"rehearse":    func() { f.recovery = config.RecoveryRehearse },
		"rechecked":   func() { f.startup = false },
		"other-owner": func() { f.otherOwner = true },
		"current":     func() { f.behind = false },
		"uploaded":    func() { f.uploaded = true },
		"purged":      func() { f.purged = true },
		"same-epoch":  func() { f.epochsAhead = 0 },
		"took-over":   func() { f.epochsAhead = tier.TakeoverEpochs },
		"prefix":      func() { f.diverged = false },
		"divergent":   func() { f.diverged = true },
	}
	for word := range strings.FieldsSeq(words) {
		changes[word]()
	}
	return f
}

func TestOnlyALeaderThatMustNotLagComparesItsRecords(t *testing.T) {
	for words, want := range map[string]bool{
		"current":                false,
		"follower":               false,
		"unclean uploaded":       false,
		"unclean uploaded empty": true,
		"unclean":                true,
		"uploaded":               true,
	} {
		if got := factsOf(words).needsComparison(); got != want {
			t.Errorf("%s: got %t", words, got)
		}
	}
}

func TestDecide(t *testing.T) {
	for words, want := range map[string]action{
		"current":                             accept,
		"current other-owner":                 accept,
		"current other-owner follower":        accept,
		"current other-owner rehearse":        accept,
		"current other-owner local":           takeOver,
		"current other-owner local rechecked": accept,
		"current other-owner bucket follower": leaveToLeader,

		"follower uploaded": accept,
		"follower":          rejectBehind,
		"follower purged":   rejectBehind,
		"unclean uploaded":  accept,

		"prefix":                            rejectBehind,
		"prefix unclean":                    rejectBehind,
		"prefix bucket":                     takeOverAndSkip,
		"prefix bucket rechecked":           rejectBehind,
		"prefix rehearse":                   takeOverAndSkip,
		"prefix local":                      keepLocal,
		"prefix uploaded":                   skip,
		"prefix uploaded local":             skip,
		"prefix uploaded same-epoch":        rejectBehind,
		"prefix uploaded other-owner":       rejectBehind,
		"prefix uploaded other-owner local": takeOverAndSkip,

		"prefix purged":                     rejectBehind,
		"prefix purged unclean":             skip,
		"prefix purged unclean empty":       skip,
		"prefix purged unclean copied":      rejectBehind,
		"prefix purged unclean other-owner": rejectBehind,
		"prefix purged unclean local":       keepLocal,

		"divergent":                      rejectDiverged,
		"divergent unclean":              rejectDiverged,
		"divergent bucket":               rejectDiverged,
		"divergent local":                keepLocal,
		"divergent local rechecked":      rejectDiverged,
		"divergent rehearse":             accept,
		"divergent took-over":            accept,
		"divergent uploaded":             accept,
		"divergent uploaded other-owner": accept,
		"divergent purged":               accept,
		"divergent purged sole":          rejectDiverged,
		"divergent purged copied":        rejectDiverged,
	} {
		if got := decide(factsOf(words)); got != want {
			t.Errorf("%s: got %q, want %q", words, got, want)
		}
	}
}
