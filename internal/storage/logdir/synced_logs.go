package logdir

import (
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// syncedLogs lists the logs of a directory whose appends were synced before they were acknowledged, as flush.messages=1
// requires. After a crash, recovery and elections rely on this list, because the config may have changed since.
//
// A log may be added once it is flushed, and its checkpointed high watermark is not beyond its end. It must be removed
// before its first append with another config. Kafka and older releases do not maintain the file. They register the
// broker before they append, however, so the file is valid only if it has the broker epoch of the last registration.
type syncedLogs struct {
	mu          locks.Mutex // serializes the writers; it is taken before Manager.mu
	fs          vfs.FS
	name        string
	brokerEpoch int64
	unsure      bool // a write has failed, so the file may list more or fewer logs
	// partitions is copy-on-write, so that an election does not wait for the disk. It includes all that the file may list.
	partitions atomic.Pointer[partitionSet]
}

type partitionSet map[kafka.TopicPartition]bool

// syncedLogsFile is the content of layout.SyncedLogsFile.
type syncedLogsFile struct {
	BrokerEpoch int64              `json:"brokerEpoch"`
	Topics      map[string][]int32 `json:"topics"`
}

// read loads the list that the last run has left. A file that is unusable, or from another run, lists no logs.
func (s *syncedLogs) read(d *directory, lastBrokerEpoch func() int64) {
	s.fs = d.fs
	s.name = d.file(layout.SyncedLogsFile)
	if lastBrokerEpoch == nil {
		return
	}
	s.brokerEpoch = lastBrokerEpoch()
	var file syncedLogsFile
	text, err := vfs.ReadFile(s.fs, s.name)
	if err != nil || json.Unmarshal(text, &file) != nil || file.BrokerEpoch != s.brokerEpoch {
		return
	}
	partitions := partitionSet{}
	for topic, ids := range file.Topics {
		for _, id := range ids {
			partitions[kafka.TopicPartition{Topic: topic, Partition: id}] = true
		}
	}
	s.partitions.Store(&partitions)
}

func (s *syncedLogs) all() partitionSet {
	if partitions := s.partitions.Load(); partitions != nil {
		return *partitions
	}
	return nil
}

// write replaces the list, unless it is up to date. A directory whose logs never sync gets no file.
func (s *syncedLogs) write(brokerEpoch int64, partitions partitionSet) error {
	if !s.unsure && maps.Equal(partitions, s.all()) && (brokerEpoch == s.brokerEpoch || len(partitions) == 0) {
		return nil
	}
	file := syncedLogsFile{BrokerEpoch: brokerEpoch, Topics: map[string][]int32{}}
	for tp := range partitions {
		file.Topics[tp.Topic] = append(file.Topics[tp.Topic], tp.Partition)
	}
	for _, ids := range file.Topics {
		slices.Sort(ids)
	}
	text, err := json.Marshal(file)
	if err == nil {
		err = vfs.WriteFileAtomic(s.fs, s.name, text)
	}
	if err != nil {
		maps.Copy(partitions, s.all())
	}
	s.brokerEpoch = brokerEpoch
	s.unsure = err != nil
	s.partitions.Store(&partitions)
	return err
}

func syncsEachAppend(log *commitlog.Log) bool { return new(log.Config()).SyncsEachAppend() }

// RecordSyncedLogs brings each directory's list of synced logs up to date. brokerEpoch is that of the current run.
// Load must have completed.
//
// A log is added only if inSync reports that it has all committed records. Otherwise it may have lost some in a crash
// before the config was set, and would then look complete in an election.
func (m *Manager) RecordSyncedLogs(brokerEpoch int64, inSync func(kafka.TopicPartition) bool) {
	m.eachOnline(func(d *directory) error {
		flushed := map[*commitlog.Log]bool{}
		for tp, log := range m.onlineLogs(d) {
			// The flush covers the records from before the config was set. If it fails, the directory goes offline.
			if syncsEachAppend(log) && !d.syncedLogs.all()[tp] && inSync(tp) && log.FlushIfDue() == nil {
				flushed[log] = true
			}
		}
		// A power loss may have shortened these logs. The next recovery would take their old high watermarks for a proof
		// that synced records are missing.
		if len(flushed) > 0 {
			if err := m.lockAndRetract(d); err != nil {
				return err
			}
		}
		d.syncedLogs.mu.Lock()
		defer d.syncedLogs.mu.Unlock()
		partitions := partitionSet{}
		for tp, log := range m.onlineLogs(d) {
			if d.syncedLogs.all()[tp] || flushed[log] && syncsEachAppend(log) {
				partitions[tp] = true
			}
		}
		return d.syncedLogs.write(brokerEpoch, partitions)
	})
}

// syncWatcher calls Options.SyncsBegan when one log begins to sync each append.
type syncWatcher struct {
	began   func()
	syncing atomic.Bool
}

func (m *Manager) newSyncWatcher(syncing bool) *syncWatcher {
	w := &syncWatcher{began: m.opts.SyncsBegan}
	w.syncing.Store(syncing)
	return w
}

func (w *syncWatcher) logChanged(log *commitlog.Log) {
	syncing := syncsEachAppend(log)
	if before := w.syncing.Swap(syncing); syncing && !before && w.began != nil {
		w.began()
	}
}

// retractSynced removes a partition from the list if its next append will not be synced, or if log is nil because a new
// log will replace it. One write also removes all others to which that applies.
func (m *Manager) retractSynced(d *directory, tp kafka.TopicPartition, log *commitlog.Log) error {
	if log == nil && !d.syncedLogs.all()[tp] || log != nil && syncsEachAppend(log) {
		return nil
	}
	d.syncedLogs.mu.Lock() // waits for a writer that has seen the previous config
	defer d.syncedLogs.mu.Unlock()
	listed := d.syncedLogs.all()
	if !listed[tp] {
		return nil
	}
	partitions := partitionSet{}
	for other, otherLog := range m.onlineLogs(d) {
		if listed[other] && other != tp && syncsEachAppend(otherLog) {
			partitions[other] = true
		}
	}
	return d.syncedLogs.write(d.syncedLogs.brokerEpoch, partitions)
}

// AppendsSynced reports whether a crash cannot have removed acknowledged records from a partition's log.
func (m *Manager) AppendsSynced(tp kafka.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	held := m.logs[tp]
	return held != nil && held.dir.syncedLogs.all()[tp]
}
