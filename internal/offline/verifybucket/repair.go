package verifybucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
)

// With --bootstrap-server, repair cannot check whether "log undelete" could still restore a deleted topic.

// fix is a change that resolves a finding, or a part of it.
type fix struct {
	partition tier.PartitionID
	remove    []bucket.Object
	parts     bool // the objects to remove are unfinished multipart uploads
	why       string
	records   []state.Record // written after the removal
}

// Fixable reports whether [Result.Repair] fixes the finding.
func (f Finding) Fixable() bool { return len(f.fixes) > 0 }

// Rebuilds reports whether [Result.Repair] rewrites lost metadata.
func (r *Result) Rebuilds() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == MetadataLost && f.Fixable() })
}

// Change is one step of a repair.
type Change struct {
	Partition  tier.PartitionID
	File, What string
}

// Repair fixes the findings that are fixable. It reports each change before it makes it. Without apply, it only reports
// them. If it is interrupted, the next run finds the rest.
func (r *Result) Repair(ctx context.Context, apply bool, report func(Change)) error {
	var removals []fix
	var rebuilt, forgotten []state.Record
	segments, order := map[tier.PartitionID]int64{}, []tier.PartitionID(nil)
	for _, f := range r.Findings {
		for _, planned := range f.fixes {
			if len(planned.remove) > 0 {
				removals = append(removals, planned)
				forgotten = append(forgotten, planned.records...)
				continue
			}
			if segments[planned.partition]++; segments[planned.partition] == 1 {
				order = append(order, planned.partition)
			}
			rebuilt = append(rebuilt, planned.records...)
		}
	}
	for _, id := range order {
		report(Change{id, tier.MetadataTopic,
			fmt.Sprintf("write the remote log metadata of %s of %v", numFmt.Count(segments[id], "segment"), id)})
	}
	if err := r.write(ctx, apply, rebuilt); err != nil {
		return err
	}
	if err := r.removeAll(ctx, apply, removals, report); err != nil {
		return err
	}
	return r.write(ctx, apply, forgotten)
}

func (r *Result) write(ctx context.Context, apply bool, records []state.Record) error {
	if !apply || len(records) == 0 {
		return nil
	}
	if err := r.o.Source.Write(ctx, records); err != nil {
		return fmt.Errorf("write to %s: %w", tier.MetadataTopic, err)
	}
	return nil
}

func (r *Result) removeAll(ctx context.Context, apply bool, removals []fix, report func(Change)) error {
	total := int64(0)
	for _, removal := range removals {
		total += sizeOf(removal.remove)
	}
	add, end := r.o.Progress("remove", total)
	defer end()
	for _, removal := range removals {
		what := fmt.Sprintf("remove %s with %s: %s", numFmt.Count(int64(len(removal.remove)), "object"),
			human.FormatBytes(sizeOf(removal.remove)), removal.why)
		if removal.parts {
			what = "remove the parts of the unfinished upload"
		}
		report(Change{removal.partition, r.displayKey(removal.remove[0].Key), what})
		if !apply {
			continue
		}
		remove, err := r.remover(ctx, removal)
		if err != nil {
			return err
		}
		limit := parallelRequests
		if len(removal.remove) <= maxSegmentObjects { // remove the manifest first, so that no reader uses the segment
			limit = 1
		}
		err = forEachParallel(ctx, limit, removal.remove, func(ctx context.Context, o bucket.Object) error {
			defer add(o.SizeBytes)
			return remove(ctx, o.Key)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// remover returns the function that removes a key of a fix. It checks the owner again, because a run can take hours.
// The parts of an unfinished upload need no check, because no cluster can read them.
func (r *Result) remover(ctx context.Context, removal fix) (func(context.Context, string) error, error) {
	if unfinished, ok := r.o.Store.Bucket().(bucket.UnfinishedStore); ok && removal.parts {
		return unfinished.DeleteUnfinished, nil
	}
	d, refused, err := r.authorize(ctx, removal.partition)
	if d == nil {
		return nil, cmp.Or(err, fmt.Errorf("cannot remove objects of %v, because %s", removal.partition, refused))
	}
	return d.DeleteObject, nil
}

// checkUnfinished reports multipart uploads that were never completed. No log can read their parts. Listing them
// requires a separate permission, which a reader of the bucket need not have.
func (v *verifier) checkUnfinished(ctx context.Context) error {
	store, ok := v.Store.Bucket().(bucket.UnfinishedStore)
	if !ok {
		return nil
	}
	all, err := store.ListUnfinished(ctx, v.Store.Prefix())
	if err != nil {
		v.Unchecked = append(v.Unchecked, fmt.Errorf("unfinished multipart uploads are not checked: %w", err))
		return ctx.Err()
	}
	attempts := map[string][]bucket.Object{}
	for _, o := range all {
		attempts[o.Key] = append(attempts[o.Key], o)
	}
	for _, o := range all {
		s, _, ours := objects.ParseKey(v.Store.Prefix(), o.Key)
		if !ours {
			s.Partition, ours = parseCatalogKey(v.Store.Prefix(), o.Key)
		}
		same := attempts[o.Key] // a removal aborts all uploads of a key
		delete(attempts, o.Key)
		if !ours || !v.wants(s.Partition) || len(same) == 0 {
			continue
		}
		f := verify.Finding{Severity: verify.Note, Kind: UploadRunning, Offset: -1, Breaks: "nothing", Repair: v.whenOlder(),
			What: "unfinished multipart upload: it began " + v.age(same) + " ago"}
		if !v.old(newest(same)) || v.mayBeRunning(s) {
			v.report(s.Partition, v.displayKey(o.Key), f)
			continue
		}
		f.Severity = verify.Warning
		f.Kind = UploadUnfinished
		f.Repair = "remove its parts"
		f.Breaks = "nothing, but its parts incur storage costs and do not appear in listings"
		v.report(s.Partition, v.displayKey(o.Key), f, fix{partition: s.Partition, remove: same[:1], parts: true})
	}
	return nil
}

// mayBeRunning reports whether a running broker has recorded the start of an upload, but not its end.
func (v *verifier) mayBeRunning(s tier.Segment) bool {
	if v.cluster == nil || !v.cluster.Running {
		return false
	}
	r := v.cluster.record(s.Partition, s.ID)
	return r != nil && r.State == tier.CopyStarted
}

// checkForgotten returns an error if Options.Forget lists a topic that may still exist.
func (v *verifier) checkForgotten() error {
	for _, id := range v.Forget {
		if v.cluster == nil {
			return fmt.Errorf("--forget %v: %s", id, withSource)
		}
		if t := v.cluster.Topics[id]; t != nil {
			return fmt.Errorf("--forget %v: that is the id of the existing topic %s", id, t.Name)
		}
	}
	return nil
}
