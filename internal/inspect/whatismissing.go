package inspect

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/segment"
	"tidemark/vfs"
)

// whatIsMissing looks, when all that is there was checked, for what is not.
func (v *verifier) whatIsMissing(targets []Target) error {
	for _, p := range v.hollow {
		if err := v.noSegment(p); err != nil {
			return err
		}
	}
	for _, o := range v.newer {
		v.report([]Finding{o.finding()})
	}
	var seen []*inventory
	for _, dir := range v.wholeDirs(targets) {
		if _, err := v.dir(dir); err != nil {
			v.unreadable(Target{Dir: dir, Topic: dir, LogDir: dir, Partition: -1}, err)
			continue
		}
		v.report(v.found[dir])
		delete(v.found, dir)
		now, err := v.absentFrom(dir)
		if err != nil {
			return err
		}
		seen = append(seen, now)
	}
	v.metadataLogs(seen)
	return v.failed
}

// wholeDirs are the log directories that are meant as a whole, in order.
func (v *verifier) wholeDirs(targets []Target) (out []string) {
	add := func(dir string) {
		if dir = filepath.Clean(dir); !slices.Contains(out, dir) {
			out = append(out, dir)
		}
	}
	for _, t := range targets {
		if t.whole && (len(out) == 0 || out[len(out)-1] != t.LogDir) {
			add(t.LogDir)
		}
	}
	for _, dir := range v.o.LogDirs {
		add(dir)
	}
	return out
}

func (v *verifier) pause() error {
	if v.o.Pause == nil {
		return v.caller.Err()
	}
	return v.o.Pause(v.caller)
}

func (v *verifier) wanted(tp checkpoint.TopicPartition) bool {
	return v.o.Wanted == nil || v.o.Wanted(tp.Topic, tp.Partition)
}

// absentFrom reports the partitions that belong into a log directory and are not there, and returns the last look. In a
// directory in use only those count that are missing at every look.
func (v *verifier) absentFrom(dir string) (*inventory, error) {
	var missing []absent
	var seen *inventory
	for look := 1; ; look++ {
		inUse, _, err := InUse(v.fs, Target{LogDir: dir})
		if err != nil {
			return nil, err
		}
		inUse = inUse && !v.o.locked
		if seen, err = takeInventory(v.fs, dir, v.o.Settings, inUse); err != nil {
			return nil, err
		}
		now := seen.absent()
		if look > 1 {
			now = slices.DeleteFunc(now, func(a absent) bool {
				return !slices.ContainsFunc(missing, func(b absent) bool {
					return a.TopicPartition == b.TopicPartition && a.id == b.id
				})
			})
		}
		if missing = now; !inUse || len(missing) == 0 || look == looksInUse {
			break
		}
		if err := v.pause(); err != nil {
			return nil, err
		}
	}
	for _, a := range missing {
		if v.wanted(a.TopicPartition) {
			v.report([]Finding{a.finding(dir)})
		}
	}
	return seen, nil
}

// metadataLogs looks for the metadata log of each node whose log directories were looked at: it is in one of them.
func (v *verifier) metadataLogs(seen []*inventory) {
	if !v.wanted(checkpoint.TopicPartition{Topic: "__cluster_metadata"}) {
		return
	}
	for len(seen) > 0 {
		first := seen[0]
		var same []*inventory
		seen = slices.DeleteFunc(seen, func(i *inventory) bool {
			if i != first && !i.sameNode(first) {
				return false
			}
			same = append(same, i)
			return true
		})
		if first.state.node == nil || slices.ContainsFunc(same, func(i *inventory) bool { return i.metadata.home != "" }) {
			continue
		}
		several, known := v.o.Settings.severalDirs()
		if several || !known && !complete(same) {
			v.summary.MetadataElsewhere = true
		} else if len(first.folders)+len(first.absent()) > 0 {
			v.report([]Finding{noMetadataLog(first.state.path)})
		}
	}
}

func (v *inventory) sameNode(o *inventory) bool {
	a, b := v.state.node, o.state.node
	return a != nil && b != nil && a.ClusterID == b.ClusterID && a.NodeID == b.NodeID
}

// severalDirs reports whether the broker's settings name more than one log directory; known is false when they name
// none.
func (s *Settings) severalDirs() (several, known bool) {
	dirs := s.properties["log.dirs"] + s.properties["log.dir"]
	return strings.Contains(dirs, ",") || s.properties["metadata.log.dir"] != "", dirs != ""
}

// complete reports whether log directories have all partitions of their topics. Where some are missing, they are in
// other log directories or on other nodes.
func complete(dirs []*inventory) bool {
	has := make(map[checkpoint.TopicPartition]bool)
	for _, dir := range dirs {
		for tp, m := range dir.folders {
			has[tp] = has[tp] || m.plain
		}
		for _, a := range dir.absent() {
			has[a.TopicPartition] = true
		}
	}
	for tp, here := range has {
		before := checkpoint.TopicPartition{Topic: tp.Topic, Partition: tp.Partition - 1}
		if here && tp.Partition > 0 && !has[before] {
			return false
		}
	}
	return true
}

func noMetadataLog(dir string) Finding {
	return Finding{
		Severity: Error, Kind: MetadataMissing, File: filepath.Join(dir, metadataFolder), Pos: -1, Offset: -1, base: -1,
		Type: "finding", Partition: -1, Count: 1,
		What: fmt.Sprintf("the metadata log is missing: %s says that this is the directory of a node, which has topics and "+
			"their settings in %s", checkpoint.MetaPropertiesFile, metadataFolder),
		Breaks: "a broker does not start here, or begins a new cluster without these topics",
		Repair: "none: copy the folder from the original; if this is one of several log.dirs, name the others too: " +
			"tidemark log verify DIR1 DIR2",
	}
}

// noSegment reports a partition's folder without a segment. Brokers leave at least an empty one.
func (v *verifier) noSegment(p *partitionCheck) error {
	t := p.target
	f := p.folder.folder
	for look := 1; p.folder.inUse; look++ {
		now, err := readFolder(v.fs, t.Dir)
		if isAbsent(err) || err == nil && len(now.logs) > 0 {
			return nil // it was being made, or is gone
		}
		if err != nil {
			return err
		}
		if f = now; look == looksInUse {
			break
		}
		if err := v.pause(); err != nil {
			return err
		}
	}
	if t.Mark == "delete" || t.Mark == "future" {
		return nil // its files go, or come, one by one
	}
	if t.isMetadata() {
		v.report([]Finding{emptyMetadataLog(t, f)})
		return nil
	}
	if p.dir != nil && t.Mark == "" {
		known := p.dir.trace(t.key())
		if known.file != "" {
			v.report([]Finding{partitionMissing(t, "has a folder without a segment", known)})
			return nil
		}
		topic := v.o.Settings.metadata(t.LogDir).image.Topic(t.Topic)
		if !p.dir.clean && topic != nil && v.o.Settings.history(t.LogDir).justMade(topic.ID) {
			return nil // the broker was killed while it made the partition
		}
	}
	v.report([]Finding{emptyFolder(t, f)})
	return nil
}

func emptyFolder(t Target, f *folder) Finding {
	what := "the folder is empty: it has the name of a partition, and none of its files"
	if names := f.names(); len(names) > 0 {
		what = fmt.Sprintf("there is no segment (NNNNNNNNNNNNNNNNNNNN.log) among the %d files: %s", len(names),
			strings.Join(names[:min(len(names), 3)], ", "))
		if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(packed, filepath.Ext(name)) }) {
			what += "; decompress what is compressed first"
		}
	}
	return Finding{
		Severity: Error, Kind: FolderEmpty, File: t.Dir, Pos: -1, Offset: -1, base: -1, What: what,
		Type: "finding", Topic: t.Topic, Partition: t.Partition, Count: 1,
		Breaks: "there are no records to check or to read; a broker begins the partition at offset 0",
		Repair: fetchRecords,
	}
}

// names are the files of a folder.
func (f *folder) names() []string {
	out := slices.Clone(f.others)
	for _, base := range sortedBases(f.files) {
		for _, kind := range []string{segment.IndexSuffix, segment.TimeSuffix, segment.TxnSuffix} {
			if f.files[base].has(kind) {
				out = append(out, segment.Name(base, kind))
			}
		}
	}
	return out
}

// ofAnother reports whether the checkpoints may speak of an earlier partition of the same name: only a stop in good
// order, or a minute, brings them up to date.
func (v *verifier) ofAnother(p *partitionCheck) bool {
	if p.dir.clean {
		return false
	}
	t, found := p.target, false
	if m := v.o.Settings.metadata(t.LogDir); m.whole {
		topic := m.image.Topic(t.Topic)
		if topic != nil && v.o.Settings.history(t.LogDir).replacedTopic(topic) {
			return true
		}
	}
	_ = vfs.EachEntry(v.fs, t.LogDir, func(e fs.DirEntry) error { // then nothing is known
		name, ok := parseFolder(e.Name())
		found = found || ok && name.mark == "delete" && name.topic == t.Topic && name.partition == t.Partition
		return nil
	})
	return found
}

func brokenLink(t Target, file string, lost error) Finding {
	return Finding{
		Severity: Error, Kind: LinkBroken, File: file, Pos: -1, Offset: -1, base: -1,
		Type: "finding", Topic: t.Topic, Partition: t.Partition, Count: 1,
		What: lost.Error(), Breaks: "what it leads to is not in this copy: no reader finds it",
		Repair: "none: mount the disk that it leads to, or copy with the links followed (cp -RL, rsync -L)",
	}
}
