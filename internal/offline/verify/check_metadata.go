package verify

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// checkMetadata checks the files that only the metadata log has: its snapshots and the quorum state.
func (c *dirCheck) checkMetadata() error {
	for _, name := range c.listing.Others {
		if strings.HasSuffix(name, layout.MetadataSnapshot) {
			if err := c.checkBatches(name); err != nil {
				return err
			}
		}
	}
	data, err := vfs.ReadFile(c.fs, filepath.Join(c.target.Dir, layout.QuorumStateFile))
	if err != nil {
		return rawlog.IgnoreAbsent(err) // the controller recreates a missing file
	}
	var state struct {
		LeaderEpoch *int32 `json:"leaderEpoch"`
		Version     *int16 `json:"data_version"`
	}
	err = json.Unmarshal(data, &state)
	what := "the leader epoch or the version is missing"
	switch {
	case err != nil:
		what = err.Error()
	case state.LeaderEpoch != nil && state.Version != nil:
		return nil
	}
	c.add(Error, CheckpointBad, layout.QuorumStateFile, -1, "malformed quorum state: "+what,
		"the controller does not start",
		"none: delete the file, which records this node's vote; a Tidemark controller then asks the others before it votes")
	return nil
}

func isMetadataSnapshot(name string) bool {
	_, _, _, ok := layout.ParseMetadataSnapshot(name)
	return ok
}

// checkBatches checks the framing and the checksums of a metadata snapshot.
func (c *dirCheck) checkBatches(name string) error {
	path := filepath.Join(c.target.Dir, name)
	size, err := rawlog.FileSize(c.fs, path)
	if err != nil || size < 0 {
		return err
	}
	f, err := c.fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	sc := record.NewScanner(f, 0, size)
	sc.File = path
	for sc.Next() {
		good, err := sc.ValidCRC()
		if err != nil {
			return err
		}
		if !good {
			c.add(Error, BadChecksum, name, sc.Header().BaseOffset,
				fmt.Sprintf("checksum mismatch in the batch at position %d", sc.Pos()),
				"a controller cannot load this snapshot of the metadata",
				"none: copy it from another node"+orRefetch)
			return nil
		}
	}
	if corruption, ok := errors.AsType[*record.CorruptError](sc.Err()); ok {
		c.add(Error, BadBatch, name, -1, "corrupt metadata snapshot: "+corruption.Error(),
			"a controller cannot load this snapshot of the metadata",
			"none: copy it from another node"+orRefetch)
		return nil
	}
	return sc.Err()
}
