package replica

import "tidemark/internal/storage/commitlog"

// WithPartitionPaused blocks a partition's appends and reads while it calls fn, which may move the partition to another
// log directory; see logdir.PauseFunc. The role, leader epoch and high watermark are preserved, so clients
// notice only a pause.
func (m *Manager) WithPartitionPaused(p *Partition, fn func() error) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	p.mu.Lock()
	if offline := p.offline; offline != nil {
		p.mu.Unlock()
		return offline
	}
	err := fn()
	log, offline := m.opts.Dirs.Log(p.Name())
	if p.offline = offline; offline == nil {
		p.attach(log)
	}
	p.mu.Unlock()
	p.changed(offline != nil)
	if offline != nil {
		m.notifyLeadership(p, false)
	} else if m.cluster != nil {
		m.cluster.trackFiles(p, false)
	}
	return err
}

// ReadToEnd reads up to the log end, on a leader or a follower. Unlike a read through [Partition.Log], it never sees a
// log that a move has just closed. After commitlog.ErrRemote, the caller continues with [Partition.ReadToEndRemote].
func (p *Partition) ReadToEnd(offset int64, maxBytes int) (commitlog.Slice, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, err := p.anyLog(NoEpoch)
	if err != nil {
		return commitlog.Slice{}, err
	}
	slice, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: log.EndOffset()})
	return slice, p.retriableIfRepairable(err)
}
