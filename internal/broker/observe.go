package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/config"
	"tidemark/internal/observe/admin"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/offline/inspect"
)

// makeMetrics creates the metrics, with those of the caches that all logs share. Later parts add their own.
func (b *Broker) makeMetrics() {
	b.metrics = monitor.New(monitor.Options{Version: b.opts.Version, Ready: b.ready.Load, Logger: b.log})
	b.metrics.WatchLogs(&b.logs)
	b.metrics.WatchCaches(b.files, b.pages)
	b.metrics.WatchDecompression(b.decompression.Taken)
}

// startAdmin opens the admin port before the partitions are loaded, so that a long recovery can be watched.
func (b *Broker) startAdmin(ctx context.Context) (err error) {
	c := b.config()
	subject := fmt.Sprintf("node %d", c.NodeID)
	if b.readOnly() {
		subject += ", read-only"
	}
	b.metrics.WatchDirectories(b.dirs)
	b.admin, err = admin.Open(ctx, admin.Options{
		Address: c.AdminListener, Optional: b.opts.Properties[admin.ListenerKey] == "",
		TokenFile: c.AdminTokenFile, WarnIfExposed: b.warnIfExposed, Protection: b.protection,
		Subject: subject, Metrics: b.metrics, Memory: b.decompression, Spare: b.fds.Spare,
		Health: admin.Health{Ready: b.ready.Load, Trouble: b.memberTrouble, Dirs: b.dirs,
			MetadataFailure: b.owned.HomeFailure,
			Remarks:         func() []string { return append(b.owned.Remarks(), b.memberRemarks()...) }},
		Logger: b.log, Audit: b.audit, AuditLogger: b.loggers.Logger(loggers.Audit).With("logger", loggers.Audit)})
	return err
}

// protection returns what keeps some clients from reading records, or "".
func (b *Broker) protection() string {
	switch settings, err := b.static.Authorizer(); {
	case settings != nil || err != nil:
		return "an authorizer is on"
	case slices.ContainsFunc(b.config().Listeners, func(l config.Listener) bool { return l.UsesSASL() || l.UsesTLS() }):
		return "a listener uses SASL or TLS"
	}
	return ""
}

// showPartitions lets the metrics, the page and /why read the partitions and the coordinators.
func (b *Broker) showPartitions() {
	c := b.config()
	b.metrics.WatchNode(monitor.Node{ID: c.NodeID, Dirs: b.dirs, Replicas: b.replicas, Groups: b.groups,
		Memory: b.decompression, Clock: time.Now, MaxTxnTimeout: c.Transactions.MaxTimeout,
		PartitionsElsewhere: b.member != nil && !b.standby()})
	node := admin.Node{ID: c.NodeID, FS: b.opts.FS, Dirs: b.dirs, Replicas: b.replicas, Groups: b.groups,
		Transactions: b.transactions, Image: b.quorum.Image, Incidents: b.api.Incidents,
		CleanerOff: func() bool { return cleanerConfig(b.config()).Threads == 0 },
		ReadOnly:   b.readOnly(), GroupsElsewhere: b.member != nil}
	if b.readOnly() {
		node.StoredTransactionalIDs = sync.OnceValue(b.storedTransactionalIDs)
	}
	b.admin.Show(node)
}

// storedTransactionalIDs reads the ids from the disk, because a read-only broker coordinates no transactions.
func (b *Broker) storedTransactionalIDs() map[int64]string {
	var targets []inspect.Target
	for tp, folder := range b.found.places {
		targets = append(targets, inspect.Target{Dir: folder, Topic: tp.Topic, Partition: tp.Partition})
	}
	return inspect.TransactionalIDs(b.opts.FS, targets)
}

// PageURL returns where a browser on this machine finds the page "Time", or "". See [admin.Port.PageURL].
func (b *Broker) PageURL() string { return b.admin.PageURL() }
