package rescue

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
)

// brokerEpoch returns the broker epoch of a new node, which is the offset of its registration record.
func brokerEpoch() int64 { return int64(len(controller.BootstrapFeatures())) }

// firstRecords returns the metadata of a new node without topics that has stopped cleanly, and its metadata version.
func firstRecords(id int32, dirs []*logDir) (records []metadata.Record, level int16) {
	records = controller.BootstrapFeatures()
	level = records[0].Body.(*metadata.FeatureLevelRecord).FeatureLevel
	self := &metadata.RegisterBrokerRecord{BrokerID: id, BrokerEpoch: brokerEpoch(), Fenced: true}
	for _, d := range dirs {
		self.LogDirs = append(self.LogDirs, d.meta.DirectoryID)
	}
	slices.SortFunc(self.LogDirs, kafka.UUID.Compare)
	return append(records, metadata.Record{Version: metadata.RegisterBrokerVersion(level), Body: self}), level
}

// recordsPerBatch keeps a batch below maxMetadataBatch even if every record holds a string of maximum length.
const recordsPerBatch = 100

// createMetadata writes the metadata log of a new node.
func (p *planRunner) createMetadata(home *logDir, records []metadata.Record) error {
	f := home.metadataDir()
	if err := p.makePartitionDir(f.path); err != nil {
		return err
	}
	return p.changeLog(f, nil, 0, func(log *commitlog.Log) error {
		for batch := range slices.Chunk(records, recordsPerBatch) {
			if err := p.appendMetadata(log, 1, batch); err != nil {
				return err
			}
		}
		return nil
	})
}

// writePrivate writes a file that only its owner can read, because it may hold passwords.
func (p *planRunner) writePrivate(name string, data []byte) error {
	out, err := p.FS.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = out.WriteAt(data, 0); err == nil {
		err = out.Sync()
	}
	return cmp.Or(err, out.Close(), p.FS.SyncDir(filepath.Dir(name)))
}

// format formats a log directory of a new node. It also writes the clean shutdown marker, because every log was closed
// and no other replica exists.
func (p *planRunner) format(d *logDir) error {
	if err := metalog.WriteBootstrap(p.FS, d.path, p.Clock()); err != nil {
		return err
	}
	if err := checkpoint.WriteMetaProperties(p.FS, d.file(layout.MetaPropertiesFile), d.meta, p.Clock()); err != nil {
		return err
	}
	return checkpoint.WriteCleanShutdown(p.FS, d.path, brokerEpoch())
}
