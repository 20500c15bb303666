package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/oldconfig"
	"tidemark/internal/offline/verify"
	"tidemark/internal/offline/verifybucket"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/vfs"
)

// The log start offset is derived from the catalog, the leader epochs and the first segment, so deleted records can
// reappear. Open transactions are aborted, even if they were committed in other partitions. Without a catalog, the
// highest partition with objects is taken as the last.

// RestoreOptions describe a bucket, and the node that [Restore] creates from it.
type RestoreOptions struct {
	Store         *objects.Store
	StoreSettings tier.Settings
	Wanted        func(catalog.Topic) bool // nil selects all
	Patterns      []string                 // the values of --topic; each must match a topic
	// To is the absolute path of the new log directory.
	To string
	// Server holds the settings of a node of the old cluster, or only its object storage settings. It may be zero.
	Server oldconfig.Server
	// Configs are set for every topic.
	Configs map[string]string
	// KeepDeleted also restores the segments below the log start offset.
	KeepDeleted bool
	// History must select one history for each partition whose remote segments diverge.
	History catalog.Choice
	// Rehearse makes a node that never changes the bucket.
	Rehearse  bool
	ClusterID string // empty to generate a new id
	Hostname  string
	Random    io.Reader // for new ids
	// Confirm is called after the plan is reported and before the first write. It fails unless the old cluster is gone.
	Confirm func() error
}

// RestoreResult describes the result of Restore.
type RestoreResult struct {
	Type       string `json:"type"` // "restored"
	ClusterID  string `json:"clusterId"`
	NodeID     int32  `json:"nodeId"`
	LogDir     string `json:"logDir"`
	ConfigFile string `json:"configFile"`
	Topics     int    `json:"topics"`
	Partitions int    `json:"partitions"`
	Segments   int    `json:"segments"`
	SizeBytes  int64  `json:"sizeBytes"` // total size of the remote segments
}

// restoration is one run of Restore.
type restoration struct {
	*planRunner
	RestoreOptions
	out      *destination
	home     *logDir
	server   oldconfig.Server
	settings *config.Node

	found           *verifybucket.Result
	topics          []*restoredTopic
	metadataTopicID kafka.UUID
	result          RestoreResult
}

// Restore creates a single node from the topics in a bucket. It reads manifests and producer snapshots but no logs, and
// never writes to the bucket.
func Restore(ctx context.Context, o Options, to RestoreOptions) (*Summary, error) {
	return run(ctx, o, func(p *planRunner) error {
		r := &restoration{planRunner: p, RestoreOptions: to, result: RestoreResult{Type: "restored"}}
		for _, prepare := range []func() error{r.planOutput, r.chooseIDs, r.translateServer, r.readBucket, r.findTopics,
			r.checkHistories, r.readProducers, r.planTopics} {
			if err := prepare(); err != nil {
				return err
			}
		}
		r.add(step{file: r.home.file(tier.MetadataTopic + "-*"), do: r.writeRemoteMetadata,
			what: "write the remote log metadata of " + numFmt.Count(int64(r.result.Segments), "segment")})
		r.add(step{file: r.home.metadataDir().path, what: "write the metadata", do: r.writeMetadata})
		r.planSnapshot(r.home)
		r.add(step{file: r.result.ConfigFile, what: "write the configuration", do: func() error {
			return r.writePrivate(r.result.ConfigFile, r.server.Encode("Written by tidemark log restore."))
		}})
		r.add(step{file: r.home.path, what: "write the checkpoints and meta.properties", do: r.finish})
		r.Report(r.result)
		r.warnOfLosses()
		if r.Apply && !r.Rehearse {
			return r.Confirm()
		}
		return nil
	})
}

const numFmt = human.TerminalStyle

func (r *restoration) planOutput() (err error) {
	if r.out, err = r.planDestination("restore", nil, r.To); err != nil {
		return err
	}
	if root := r.StoreSettings.Root; root != "" && (r.out.isInside(r.out.disk, root) || r.out.isInside(root, r.out.root)) {
		return fmt.Errorf("%s and the remote storage directory %s overlap: choose another location for the node", r.out.root,
			root)
	}
	r.home = newLogDir(r.out.root)
	r.result.LogDir, r.result.ConfigFile = r.home.path, filepath.Join(r.home.path, ServerFile)
	return nil
}

func (r *restoration) chooseIDs() error {
	node, err := strconv.ParseUint(cmp.Or(config.Trim(r.Server.Values["node.id"]), "1"), 10, 31)
	if err != nil {
		return errors.New("node.id in --config is not a number from 0 to 2147483647")
	}
	var cluster kafka.UUID
	for _, id := range []*kafka.UUID{&cluster, &r.home.meta.DirectoryID, &r.metadataTopicID} {
		if *id, err = controller.NewUUID(r.Random); err != nil {
			return err
		}
	}
	r.result.ClusterID = cmp.Or(r.ClusterID, cluster.String())
	r.result.NodeID = int32(node)
	r.home.meta.ClusterID = r.result.ClusterID
	r.home.meta.NodeID = r.result.NodeID
	return AdoptOptions{ClusterID: r.result.ClusterID}.check()
}

func (r *restoration) translateServer() (err error) {
	facts := oldconfig.NodeInfo{NodeID: r.result.NodeID, LogDirs: []string{r.home.path}, Hostname: r.Hostname}
	r.server, r.settings, err = r.Server.TranslateForRestore(facts, r.StoreSettings, func(key, what string) {
		if _, had := r.Server.Values[key]; had {
			r.Report(ConfigChange{Type: "configChange", Owner: ServerFile, Key: key, What: what})
		}
	})
	return err
}

// readBucket lists every object and reads every manifest, because a catalog may be out of date.
func (r *restoration) readBucket() (err error) {
	r.found, err = verifybucket.Run(r.ctx, verifybucket.Options{Store: r.Store, WantedTopic: r.Wanted, Now: r.Clock(),
		MinAge: verifybucket.DefaultMinAge, Progress: r.Progress, BelowStart: r.KeepDeleted, History: r.History,
		NeedsKeys: true})
	return err
}

// checkHistories reports the histories that the restore omits, and fails unless the user has chosen one.
func (r *restoration) checkHistories() error {
	var undecided []string
	for _, t := range r.topics {
		for _, l := range t.logs {
			for _, b := range l.Others {
				r.warn(string(verifybucket.OtherHistory), "%v would end at offset %d, without another history of %v", l.ID,
					l.EndOffset, b)
			}
			if n := len(l.passedOver); n > 0 {
				r.warn(string(verifybucket.OtherHistory), "%v: the deleted records have several histories; --keep-deleted "+
					"restores the last leader's, and omits %s with the offsets %d to %d", l.ID, numFmt.Count(int64(n), "segment"),
					l.passedOver[0].StartOffset, l.passedOver[n-1].EndOffset)
			}
			if len(l.Others)+len(l.passedOver) > 0 && !l.Chosen {
				undecided = append(undecided, l.ID.String())
			}
		}
	}
	if len(undecided) == 0 {
		return nil
	}
	return r.failUnlessDryRun("choose-history", fmt.Errorf("the bucket holds several histories of %s: choose with "+
		"--history %s (the last leader's, as shown), --history %s, or the --history of a warning above",
		human.List(undecided), catalog.Latest, catalog.Longest))
}

// reportCorruption reports the findings that make records of a restored topic unreadable.
func (r *restoration) reportCorruption(t *restoredTopic) {
	topicPrefix := t.Topic.String() + "/"
	for _, f := range r.found.Findings {
		if f.Count > 1 {
			f.What += fmt.Sprintf(" (and %d more like it)", f.Count-1)
		}
		text := fmt.Sprintf("%q: %s; %s", f.File, f.What, f.Breaks)
		switch {
		case !strings.HasPrefix(strings.TrimPrefix(f.File, catalog.Dir), topicPrefix):
		case f.Kind == verifybucket.OtherHistory: // see checkHistories
		case f.Severity == verify.Error:
			r.warnIncomplete(string(f.Kind), "%s", text)
		case f.Severity == verify.Warning:
			r.warn(string(f.Kind), "%s", text)
		}
	}
}

// recentWriteWindow is the time within which a write to the bucket suggests that its cluster still runs.
const recentWriteWindow = 15 * time.Minute

func (r *restoration) warnOfLosses() {
	r.warn("offsets-reused", "the records that were not uploaded to the bucket are lost, and their offsets will be "+
		"used again: reset every consumer that keeps its offsets outside of Kafka to at most the end offsets above")
	r.warn("not-in-bucket", "compacted and untiered topics, committed offsets, users, ACLs and quotas are not in a "+
		"bucket; a deleted topic comes back if its objects are still there")
	if r.server.Values["authorizer.class.name"] != "" {
		r.warn("no-acls", "the node has an authorizer but no ACLs, so super.users and allow.everyone.if.no.acl.found "+
			"alone decide who may read")
	}
	if n := r.found.Deleted; n > 0 {
		r.warnIncomplete(string(verifybucket.ObjectMissing),
			"%s disappeared while the bucket was being read: a broker or a lifecycle "+
				"rule is deleting from it", numFmt.Count(n, "segment"))
	}
	if r.Rehearse {
		r.warn("rehearsal", "Tidemark will never change the bucket from this node; do not start Kafka or an older "+
			"Tidemark on it, and give it its own advertised.listeners, or its clients will reach the old cluster")
	} else if age := r.Clock().Sub(r.found.Modified); age < recentWriteWindow {
		r.warn("in-use", "the bucket was last written %s ago, so its cluster may still be running",
			human.FormatDuration(max(age.Milliseconds(), 0)))
	}
}

func (r *restoration) finish() error {
	if r.Rehearse {
		if err := vfs.WriteFileAtomic(r.FS, r.home.file(layout.RehearsalFile), nil); err != nil {
			return err
		}
	}
	if err := r.writeCheckpoints(r.home); err != nil {
		return err
	}
	if err := r.format(r.home); err != nil {
		return err
	}
	return r.out.complete(nil)
}
