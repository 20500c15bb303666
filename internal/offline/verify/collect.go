package verify

import (
	"slices"

	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
)

// collect waits for the partitions in order and reports their findings. It cannot block forever, because every segment
// check signals completion, even after an error.
func (v *verifier) collect(ordered <-chan *partitionCheck) {
	for p := range ordered {
		for range cap(p.left) {
			<-p.left
		}
		v.finish(p)
	}
}

// finish runs the checks that need all segments of a partition, adds it to the summary, and reports its findings.
func (v *verifier) finish(p *partitionCheck) {
	unreadable := v.reportUnreadable(p)
	if p.files == nil {
		v.report(p.before)
		return
	}
	v.summary.Partitions++
	v.summary.Backup = v.summary.Backup || v.inBackup(p.target.Dir)
	end := int64(0)
	for i := range p.reports {
		r := &p.reports[i]
		v.summary.Segments++
		v.summary.Batches += r.Batches
		v.summary.Records += r.records
		v.summary.Bytes += r.bytes
		end = max(end, r.next)
	}
	if p.target.Segments == nil && len(p.reports) > 0 {
		p.logCtx.seals, _ = verification.Read(v.fs, p.target.Dir) // unreadable verification records count as missing
		v.summary.Unverified += p.unverified()
	}
	if !unreadable {
		if err := p.files.wholeLog(p.reports, p.logCtx, p.closed(), p.interval); err != nil {
			v.unreadable(p.target, err)
		}
	}
	complete := len(p.reports) > 0 && p.target.Segments == nil && !unreadable
	if complete && p.target.IsMetadata() {
		p.files.metadataRange(end)
	}
	all := slices.Concat(p.before, p.files.finds.sorted(), v.futureTimes(p))
	for i := range p.reports {
		all = append(all, p.reports[i].findings...)
	}
	all = slices.DeleteFunc(all, p.files.resolvedBySwap)
	if p.target.State == layout.Deleted { // its files are removed one by one, so missing files are normal
		all = slices.DeleteFunc(all, func(f Finding) bool { return !slices.Contains(changedBytes, f.Kind) })
	}
	if complete && p.dir != nil && !p.files.inUse {
		all = append(all, p.dir.checkOffsets(p.target, end, func() bool { return v.staleCheckpoints(p) })...)
	}
	if len(p.reports) == 0 && p.target.Segments == nil {
		v.withoutSegments = append(v.withoutSegments, p)
	}
	if v.o.LogEnd != nil && !unreadable && p.target.Segments == nil && p.target.State == layout.Live {
		v.o.LogEnd(p.target, end)
	}
	if len(all) > 0 && v.o.Segments != nil {
		v.o.Segments(p.target, p.reports)
	}
	v.report(all)
}

func (v *verifier) report(all []Finding) {
	for _, f := range all {
		if v.normalInBackup(f) {
			continue
		}
		v.summary.Findings[f.Severity]++
		v.summary.MissingRecords += f.missing
		if f.Kind == PartitionMissing {
			v.summary.MissingPartitions++
		}
		if v.o.Report != nil {
			v.o.Report(f)
		}
	}
}

// unverified counts the inactive segments without a verification record (seal).
func (p *partitionCheck) unverified() (n int) {
	for _, r := range p.reports[:len(p.reports)-1] {
		if seal, ok := p.logCtx.seals[r.Base]; !ok || seal.SizeBytes < r.bytes {
			n++
		}
	}
	return n
}

// reportUnreadable reports a partition's I/O errors and returns whether there were any.
func (v *verifier) reportUnreadable(p *partitionCheck) (found bool) {
	for _, err := range p.failed {
		if err != nil {
			found = true
			v.summary.Unreadable++
			v.o.Unreadable(p.target, err)
		}
	}
	return found
}

// unreadable passes an I/O error to the callback. Without a callback, the error becomes the result of Run.
func (v *verifier) unreadable(t target.Target, err error) {
	if v.o.Unreadable != nil && v.caller.Err() == nil {
		v.summary.Unreadable++
		v.o.Unreadable(t, err)
	} else if v.failed == nil {
		v.failed = err
	}
}
