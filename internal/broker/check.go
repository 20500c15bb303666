package broker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/access"
	"tidemark/internal/broker/dryrun"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/coordinators/share/deadletter"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/why"
	"tidemark/internal/storage/logdir"
)

const (
	// checkTimeout limits each wait of [Check] for another node.
	checkTimeout = 5 * time.Second
	// While a node is running, a check can fail spuriously: it may read a file that is being replaced, or see the
	// directory of a deleted topic before it is renamed. A failure therefore counts only after several attempts with
	// backoff.
	checkAttempts = 5
	checkBackoff  = 100 * time.Millisecond
)

// CheckResult holds the results of [Check] other than its warnings and its error.
type CheckResult struct {
	// Holder identifies the process that has locked a log directory and must stop first. It is "" if there is none.
	Holder string
	Gaps   []dryrun.SkippedCheck
	Peers  []peercheck.Result
	// Listeners holds the probable mistakes in the addresses that the node would advertise.
	Listeners []*why.Finding
	Recovery  logdir.RecoveryPreview
}

// Check returns the error that [Start] would return, and logs the same warnings. It writes no file, takes no lock,
// keeps no port open, and does not register the node. Another process may be using the log directories and the ports.
// o.FS must be backed by the real file system.
//
// If the error wraps lifecycle.ErrNoController, all other checks passed, and Start would wait longer for a controller.
// If it wraps tiers.ErrCannotList, tiers.ErrCredentials or listeners.ErrCertificate, Start would succeed. If it wraps
// peercheck.ErrRejected, Start might succeed, but the node could not work with its peers.
func Check(ctx context.Context, o Options) (CheckResult, error) {
	o = o.withDefaults()
	log := o.Logger
	for pass := 1; ; pass++ {
		var release func()
		o.Logger, release = dryrun.BufferWarnings(log)
		run := new(dryrun.Run)
		p := newDryProcess(o, run)
		err := checkOnce(ctx, p)
		mayBeSpurious := !localChecksPassed(err) && run.LockHolder() != ""
		if !mayBeSpurious || pass == checkAttempts || !await.Sleep(ctx, checkBackoff<<(pass-1)) {
			release()
			return CheckResult{Holder: run.LockHolder(), Gaps: run.SkippedChecks(), Peers: p.checkedPeers,
				Listeners: p.listenerFindings, Recovery: p.recoveryPreview}, err
		}
	}
}

func newDryProcess(o Options, run *dryrun.Run) *process {
	o.FS = run.Disk(o.FS)
	o.Network = run.Network(o.Network)
	p := newProcess(o)
	p.dry = run
	p.controllerTimeout = checkTimeout
	return p
}

// checkOnce runs the configure and check phases and the dry run of a role, and then stops what they have started.
func checkOnce(ctx context.Context, p *process) error {
	b, err := configure(ctx, p)
	if err == nil {
		ctx, cancel := await.WithLifetime(ctx, p.lifetime)
		defer cancel()
		err = b.role.dryRun(ctx, cmp.Or(b.role.check(ctx), ctx.Err()))
		if err == nil {
			err = b.base.listeners.CheckCertificates(time.Now())
		}
	}
	return errors.Join(cmp.Or(context.Cause(p.lifetime), err), p.stops.run(context.WithoutCancel(ctx), rollback))
}

// dryRunService logs the warnings that a broker with this metadata would log after its check phase.
func dryRunService(ctx context.Context, b *baseNode, dirs *disks, image *metadata.Image) error {
	if err := dirs.Claim(image); err != nil {
		return err
	}
	b.acls.Load(image)
	deadletter.WarnOfProblems(b.log, image, b.settings.Node(), metadata.FullDelta(image).Configs())
	b.settings.ListDifferences(image)
	access.WarnOfTokens(b.log, b.settings.Static(), image)
	partitions, err := dirs.Logs().PartitionDirs()
	if err != nil {
		return err
	}
	b.fds.WarnOfLimit(len(partitions))
	if b.tiers != nil {
		b.tiers.DryRunTasks(dirs.MetadataDir().Path)
		b.dry.Skip("whether remote storage has the remote segments",
			"tidemark log verify checks that, with this --config and the log directories")
	}
	if len(partitions) > 0 {
		if err := previewRecovery(ctx, b, dirs, image); err != nil {
			return err
		}
	}
	if err := b.listen(ctx); err != nil {
		return err
	}
	return b.tiers.CheckBucket(ctx, image)
}

// previewRecovery plans the recovery of each log. The logs of a running node would look like those after a crash.
func previewRecovery(ctx context.Context, b *baseNode, dirs *disks, image *metadata.Image) (err error) {
	if b.dry.LockHolder() != "" {
		skipLogs(b)
		return nil
	}
	b.dry.Skip("whether the batches that recovery does not read are intact",
		"tidemark log verify checks them without changing anything")
	dirs.syncs.noteLastRun(image)
	b.recoveryPreview, err = dirs.Logs().PreviewRecovery(ctx, dirs.assignments(func() *metadata.Image { return image }))
	return err
}

func skipLogs(b *baseNode) {
	b.dry.Skip("whether the partitions' logs are intact", "the broker checks them when it loads them; tidemark log "+
		"verify checks them without changing anything")
}
