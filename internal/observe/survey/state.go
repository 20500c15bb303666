package survey

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/group"
)

// askState is the first round of a survey, in which each node describes itself.
const askState noderpc.Kind[stateRequest, stateResponse] = "state"

type stateRequest struct {
	Group string `json:"Group"` // the only group to list, or "" for all
	// MaxBytes is the memory that the requesting node has for the groups. It is 0 if a node asks itself.
	MaxBytes int64 `json:"MaxBytes,omitempty"`
}

type stateResponse struct {
	State
	// PeerErrors holds the error text for each of Quorum.Peers, because errors cannot be encoded as JSON.
	PeerErrors []string       `json:"PeerTroubles"`
	Led        []Partition    `json:"Led"`
	Groups     []group.Status `json:"Groups"`
}

func (s *Surveyor) describe(ctx context.Context, b *Broker, q stateRequest) (stateResponse, error) {
	response := stateResponse{State: s.o.State()}
	response.ClockMs = s.o.Clock().UnixMilli()
	response.encodePeerErrors()
	if b == nil {
		return response, nil
	}
	response.Standby = b.Standby
	// Read the groups first, so that a committed offset is never newer than the log end offset it is compared with.
	var err error
	if response.Groups, err = s.listGroups(ctx, b, q); err != nil {
		response.GroupsMissing = err.Error()
	}
	s.addShareStarts(ctx, b, response.Groups)
	response.Disks, response.Unusable = s.disks(b), unusable(b)
	response.Served = b.Replicas.Traffic.Produces.Load()+b.Replicas.Traffic.Fetches.Load() > 0
	response.Led = s.describeLed(ctx, b)
	response.Tiers = b.Tiers.describe(b.Replicas)
	return response, nil
}

func (d *stateResponse) encodePeerErrors() {
	if d.Quorum == nil {
		return
	}
	d.Quorum.Peers = slices.Clone(d.Quorum.Peers)
	d.PeerErrors = make([]string, len(d.Quorum.Peers))
	for i := range d.Quorum.Peers {
		if p := &d.Quorum.Peers[i]; p.LastError != nil {
			d.PeerErrors[i], p.LastError = p.LastError.Error(), nil
		}
	}
}

func (d *stateResponse) decodePeerErrors() {
	for i, text := range d.PeerErrors {
		if text != "" && d.Quorum != nil && i < len(d.Quorum.Peers) {
			d.Quorum.Peers[i].LastError = errors.New(text)
		}
	}
}

func (s *Surveyor) disks(b *Broker) []Disk {
	var disks []Disk
	byPath := map[string]map[string]int64{}
	for _, dir := range s.o.Dirs.Directories() {
		d := Disk{Path: dir.Path, TopicBytes: map[string]int64{}}
		if dir.Err != nil {
			d.Offline = dir.Err.Error()
		} else if total, free, err := s.o.Dirs.Space(dir.Path); err == nil && total >= 0 {
			d.TotalBytes, d.FreeBytes = total, free
		}
		disks, byPath[filepath.Clean(dir.Path)] = append(disks, d), d.TopicBytes
	}
	for _, p := range b.Replicas.Partitions() {
		if log, err := p.Log(); err == nil && log != nil {
			if topics := byPath[filepath.Dir(log.Dir())]; topics != nil {
				bytes, _ := log.SizeBytes() // a failing disk is reported as offline instead
				topics[p.Topic] += bytes
			}
		}
	}
	return disks
}

// maxUnusable keeps the response small when a whole disk has failed.
const maxUnusable = 100

func unusable(b *Broker) (some []Partition) {
	for _, p := range b.Replicas.Partitions() {
		if _, err := p.Log(); err != nil && len(some) < maxUnusable {
			some = append(some, Partition{TopicPartition: p.Name(), Offline: err.Error()})
		}
	}
	return some
}
