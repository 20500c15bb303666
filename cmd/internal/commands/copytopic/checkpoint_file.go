package copytopic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"tidemark/vfs"
)

// fileStore keeps checkpoints in the file of --checkpoint-file.
type fileStore struct {
	name       string
	CopyID     string               `json:"copy"`
	Partitions map[int32]checkpoint `json:"partitions"`
}

func (s *fileStore) load(context.Context) (map[int32]checkpoint, error) {
	data, err := os.ReadFile(s.name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var stored fileStore
	if json.Unmarshal(data, &stored) != nil || stored.CopyID != s.CopyID {
		return nil, fmt.Errorf("%s is not a checkpoint of this source and target: choose another file", s.name)
	}
	s.Partitions = stored.Partitions
	return s.Partitions, nil
}

func (s *fileStore) save(_ context.Context, partition int32, c checkpoint) error {
	if s.Partitions == nil {
		s.Partitions = map[int32]checkpoint{}
	}
	s.Partitions[partition] = c
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(vfs.OS(), s.name, data)
}

func (s *fileStore) clear(context.Context) error {
	s.Partitions = nil
	return os.Remove(s.name)
}
