package replica

import "tidemark/internal/kafka/metadata"

// reconfigure updates the logs of topics whose configs changed, or all logs if the broker's defaults changed.
func (m *Manager) reconfigure(a *applyState, d *metadata.Delta) {
	var topics []string
	for _, r := range d.Configs() {
		switch r.Type {
		case metadata.ResourceTopic:
			topics = append(topics, r.Name)
		case metadata.ResourceBroker:
			if m.takeDefaultsChange() {
				for _, p := range m.Partitions() {
					p.reconfigure(m.config(a, p.Topic))
				}
				return
			}
		}
	}
	for _, name := range topics {
		topic := d.Image().Topic(name)
		if topic == nil {
			continue // deleted
		}
		c := m.config(a, name)
		for id := range topic.Partitions() {
			if p, err := m.Partition(name, id); err == nil {
				p.reconfigure(c)
			}
		}
	}
}

// takeDefaultsChange reports whether the defaults of topics may have changed since the last call. The caller holds
// changeMu.
func (m *Manager) takeDefaultsChange() bool {
	if m.opts.DefaultsVersion == nil {
		return true
	}
	before := m.defaultsVersion
	m.defaultsVersion = m.opts.DefaultsVersion()
	return m.defaultsVersion != before
}

// reconfigure applies a topic's new configs. A lower min.insync.replicas can let the high watermark advance again.
func (p *Partition) reconfigure(c TopicConfig) {
	p.mu.Lock()
	lowered := p.tracker != nil && c.MinInSyncReplicas < p.state.MinInSyncReplicas
	p.state.MinInSyncReplicas = c.MinInSyncReplicas
	p.config = c
	if p.log != nil {
		p.log.UpdateConfig(c.Log)
	}
	p.mu.Unlock()
	if c.Log.SyncsEachAppend() {
		p.startFlush() // an idle partition must not keep unsynced records
	}
	if lowered && p.advanceHighWatermark() {
		p.notify()
	}
}
