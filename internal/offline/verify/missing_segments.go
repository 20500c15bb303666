package verify

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
)

// Verify cannot detect a missing segment in the compacted part of a log, or the loss of records that were written after
// the last checkpoint. If tiering was disabled with remote.log.delete.on.disable=true just before the broker stopped,
// verify can report the first segments as missing. This is expected, and the broker does not treat it as a loss.

// noSegment reports a directory without a segment. A broker always keeps at least an empty one.
func (v *verifier) noSegment(p *partitionCheck) error {
	t := p.target
	f := p.files.listing
	for attempt := 1; p.files.inUse; attempt++ {
		now, err := rawlog.ListDir(v.fs, t.Dir)
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(now.Logs) > 0 {
			return nil // the broker was creating or deleting the directory
		}
		if err != nil {
			return err
		}
		f = now
		if attempt == checksInUse {
			break
		}
		if err := v.pause(); err != nil {
			return err
		}
	}
	if t.State == layout.Deleted || t.State == layout.Future {
		return nil // its files are removed or added one by one
	}
	if t.IsMetadata() {
		if !onlyFormatted(f) {
			v.report([]Finding{emptyMetadataLog(t, f)})
		}
		return nil
	}
	if p.dir != nil && t.State == layout.Live {
		if p.files.inUse && p.dir.Reached(t.TopicPartition()).File == "" {
			return nil // the broker is creating the partition
		}
		if p.files.inUse {
			v.o.Settings.ForgetMetadata(t.LogDir)
		}
		topic := v.o.Settings.Metadata(t.LogDir).Image.Topic(t.Topic)
		hadSegment := !p.files.inUse && len(p.files.epochs)+len(f.Snapshots) > 0 // a new log writes these later
		switch reached, existed := p.dir.Existed(t.TopicPartition(), v.histories.ofTopic(topic, p.dir, p.files.inUse)); {
		case reached.File != "":
			v.report([]Finding{partitionMissing(t, "has no segments in its directory", reached)})
			return nil
		case !existed && !hadSegment && !p.logCtx.Clean:
			return nil // the broker has not finished creating the partition
		}
	}
	v.report([]Finding{emptyDir(t, f)})
	return nil
}

func emptyDir(t target.Target, f *rawlog.Listing) Finding {
	what := "the partition directory is empty"
	if names := f.Names(); len(names) > 0 {
		what = fmt.Sprintf("there is no segment (NNNNNNNNNNNNNNNNNNNN.log) among the %d files: %s", len(names),
			strings.Join(names[:min(len(names), 3)], ", "))
		if slices.ContainsFunc(names, target.IsCompressed) {
			what += "; decompress the compressed files first"
		}
	}
	return errorIn(t, FolderEmpty, t.Dir, what,
		"there are no records to check or to read; a broker begins the partition at offset 0", copyMissing)
}

func brokenLink(t target.Target, file string, lost error) Finding {
	return errorIn(t, LinkBroken, file, "broken link: "+lost.Error(),
		"the link's target is not in this copy, so its records cannot be read",
		"none: mount the disk that holds the target, or copy again and follow links (cp -RL, rsync -L)")
}
