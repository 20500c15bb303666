package controller

import (
	"cmp"
	"strconv"

	"tidemark/internal/kafka/metadata"
)

// BootstrapFeatures returns the records that a new cluster begins with: metadata.version at [metadata.InitialLevel],
// and then the default features for that level, sorted by name.
func BootstrapFeatures() []metadata.Record {
	record := func(name string, level int16) metadata.Record {
		return metadata.Record{Body: &metadata.FeatureLevelRecord{Name: name, FeatureLevel: level}}
	}
	records := []metadata.Record{record(metadata.MetadataVersionFeature, metadata.InitialLevel)}
	for _, r := range metadata.SupportedFeatures() {
		f, _ := metadata.FeatureNamed(r.Name)
		if level := f.LevelAt(metadata.InitialLevel); level > 0 && f.Name != metadata.KRaftVersionFeature {
			records = append(records, record(f.Name, level))
		}
	}
	return records
}

// Activate makes a node the controller of its cluster. On an empty image it
// writes Bootstrap in a metadata transaction; otherwise it aborts a transaction
// that was left open. It has no result.
type Activate struct {
	Bootstrap       []metadata.Record // from [BootstrapFeatures] or from a bootstrap file
	TransactionOpen bool
}

func (c Activate) decide(d *decider) (any, error) {
	d.atomic = false
	if c.TransactionOpen {
		d.add(0, &metadata.AbortTransactionRecord{Reason: new("Controller failover")})
	}
	if d.level > 0 { // the cluster is already bootstrapped
		return nil, nil
	}
	var level, elrLevel int16
	for _, rec := range c.Bootstrap {
		if f, ok := rec.Body.(*metadata.FeatureLevelRecord); ok {
			switch f.Name {
			case metadata.MetadataVersionFeature:
				level = f.FeatureLevel
			case elrFeature:
				elrLevel = f.FeatureLevel
			}
		}
	}
	if metadata.SupportsTransactions(level) {
		d.add(0, &metadata.BeginTransactionRecord{Name: new("Bootstrap records")})
	}
	d.records = append(d.records, c.Bootstrap...)
	// ELR needs a cluster-wide min.insync.replicas (see checkMinISR), and so does a value that no node's file has.
	if minISR := cmp.Or(d.InitialMinISR, d.MinInsyncReplicas); elrLevel > 0 || minISR != d.MinInsyncReplicas {
		d.add(0, configRecord(metadata.ClusterConfigs, minISRKey, new(strconv.Itoa(int(minISR)))))
	}
	if metadata.SupportsTransactions(level) {
		d.add(0, &metadata.EndTransactionRecord{})
	}
	return nil, nil
}
