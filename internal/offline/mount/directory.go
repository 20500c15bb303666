package mount

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
	"tidemark/record"
	"tidemark/vfs"
)

// Local is what the folder of a tiered partition says about its remote part.
type Local struct {
	ID     tier.PartitionID
	Epochs []checkpoint.EpochEntry
	// Start is the log start offset, and FirstBase the base offset of the first local segment.
	Start, FirstBase int64
}

// HasOlder reports whether the log has records that the folder lacks.
func (l Local) HasOlder() bool { return l.Start < l.FirstBase }

// ReadLocal reads the folder of a target. If that has no segment, leader epoch or topic id, no remote segment can
// belong to it, and the result is zero.
func ReadLocal(fsys vfs.FS, t target.Target) (Local, error) {
	files, err := rawlog.ReadFolder(fsys, t.Dir)
	if err != nil || len(files.Logs) == 0 {
		return Local{}, err
	}
	id, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(t.Dir, layout.PartitionMetadataFile))
	if err != nil {
		return Local{}, rawlog.IgnoreAbsent(err)
	}
	file, err := checkpoint.OpenLeaderEpochs(fsys, filepath.Join(t.Dir, layout.LeaderEpochFile))
	if err != nil || len(file.Entries()) == 0 {
		return Local{}, err
	}
	epochs := file.Entries()
	return Local{ID: tier.PartitionID{Topic: t.Topic, TopicID: id, Partition: t.Partition}, Epochs: epochs,
		Start: max(target.StartOffset(fsys, t), epochs[0].StartOffset), FirstBase: files.Logs[0]}, nil
}

// pieces returns those that the folder lacks. A local copy is preferred.
func (l Local) pieces(known *state.Partition) []state.Piece {
	return slices.DeleteFunc(state.Lineage(known.Finished(), l.Epochs, l.FirstBase),
		func(p state.Piece) bool { return p.Next <= l.Start })
}

// gaps leaves out what is missing before the first piece, because the folder may not know the latest log start offset.
func (l Local) gaps(pieces []state.Piece) []catalog.Gap {
	reach := l.Start
	if len(pieces) > 0 {
		reach = pieces[len(pieces)-1].Next
	}
	if reach < l.FirstBase {
		return append(catalog.Gaps(pieces), catalog.Gap{From: reach, To: l.FirstBase})
	}
	return catalog.Gaps(pieces)
}

// Directory finds the remote segments of the partitions in real log directories. One goroutine uses it.
type Directory struct {
	fs       vfs.FS
	settings *target.Settings
	journals []target.Target // the folders of the metadata topic that are not read yet
	table    *state.Table
}

// NewDirectory looks for the metadata topic in some log directories.
func NewDirectory(fsys vfs.FS, settings *target.Settings, logDirs []string) *Directory {
	d := &Directory{fs: fsys, settings: settings, table: state.NewTable()}
	for _, dir := range logDirs {
		found, _ := layout.FindFolders(fsys, dir) // the bucket stands in for what cannot be read
		for _, f := range found {
			if f.Topic == tier.MetadataTopic && f.State == layout.Live {
				d.journals = append(d.journals, target.Target{Dir: f.Path, Topic: f.Topic, Partition: f.Partition, LogDir: dir})
			}
		}
	}
	return d
}

// Remote returns what is known of the remote segments of a partition. The metadata topic decides, if its folders here
// account for all offsets before the local ones. A node need not have that topic, so otherwise the bucket is asked.
func (d *Directory) Remote(ctx context.Context, store *objects.Store, t target.Target, l Local,
) (*state.Partition, error) {
	if err := d.readJournals(t, l.ID); err != nil {
		return nil, err
	}
	if known := d.table.Of(l.ID); len(l.gaps(l.pieces(known))) == 0 {
		return known, nil
	}
	p, err := catalog.Load(ctx, store, l.ID)
	if err != nil {
		return nil, err
	}
	for _, s := range p.Segments {
		if _, known := d.table.Segment(l.ID, s.ID); !known {
			s.State = tier.CopyStarted
			d.table.Apply(state.Record{Segment: s})
		}
		if stored, _ := d.table.Segment(l.ID, s.ID); stored.State == tier.CopyStarted {
			s.State = tier.CopyFinished
			d.table.Apply(state.Record{Update: true, Segment: s})
		}
	}
	return d.table.Of(l.ID), nil
}

// readJournals reads the partition of the metadata topic that has the records of id, or all if their count is unknown.
func (d *Directory) readJournals(t target.Target, id tier.PartitionID) (err error) {
	wanted := int32(-1)
	if topic := d.settings.ClusterImage(t.LogDir).Topic(tier.MetadataTopic); topic != nil && topic.NumPartitions() > 0 {
		wanted = state.PartitionFor(id, int32(topic.NumPartitions()))
	}
	d.journals = slices.DeleteFunc(d.journals, func(journal target.Target) bool {
		if wanted >= 0 && journal.Partition != wanted {
			return false
		}
		err = errors.Join(err, d.replay(journal))
		return true
	})
	return err
}

// replay skips damage. The segments whose records are lost then leave a gap, which the bucket fills.
func (d *Directory) replay(journal target.Target) error {
	log, err := target.OpenLog(d.fs, journal, commitlog.DefaultConfig())
	if errors.Is(err, fs.ErrNotExist) { // a broken link
		return nil
	}
	if err != nil {
		return err
	}
	defer log.Close()
	return scan.Records(log, scan.Options{}, func() *journalPart { return new(journalPart) }, func(p *journalPart) error {
		for _, r := range *p {
			d.table.Apply(r)
		}
		return nil
	})
}

// journalPart is a [scan.Part] with the records of the metadata topic.
type journalPart []state.Record

func (*journalPart) Batch(h *record.Header, _ []byte, _ bool) bool { return !h.IsControl() }

func (p *journalPart) Add(r *record.Record) int {
	if decoded, err := state.Decode(r.Value); err == nil {
		*p = append(*p, decoded)
	}
	return 2 * len(r.Value)
}
