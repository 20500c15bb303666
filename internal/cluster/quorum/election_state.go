package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// electionState holds the content of quorum-state, which is one line of JSON. Version 1 of the file belongs to a quorum
// that stores its voters in the log (KIP-853).
type electionState struct {
	LeaderID    int32
	LeaderEpoch int32
	Voters      []int32 // version 0 only
	DataVersion int16
}

type votersV0 struct {
	VoterID int32 `json:"voterId"`
}

type stateV0 struct {
	ClusterID     string     `json:"clusterId"`
	LeaderID      int32      `json:"leaderId"`
	LeaderEpoch   int32      `json:"leaderEpoch"`
	VotedID       int32      `json:"votedId"`
	AppliedOffset int64      `json:"appliedOffset"`
	CurrentVoters []votersV0 `json:"currentVoters"`
	DataVersion   int16      `json:"data_version"`
}

type stateV1 struct {
	LeaderID         int32  `json:"leaderId"`
	LeaderEpoch      int32  `json:"leaderEpoch"`
	VotedID          int32  `json:"votedId"`
	VotedDirectoryID string `json:"votedDirectoryId"`
	DataVersion      int16  `json:"data_version"`
}

// readState reads quorum-state and reports whether it exists. Errors: *checkpoint.MalformedError, I/O errors.
func readState(fsys vfs.FS, dir string) (electionState, bool, error) {
	name := filepath.Join(dir, layout.QuorumStateFile)
	text, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return electionState{}, false, nil
	}
	if err != nil {
		return electionState{}, false, err
	}
	if string(text) == AdoptingState {
		return electionState{}, false, fmt.Errorf("%s: tidemark log adopt was interrupted: run it again", dir)
	}
	var s stateV0
	if err := json.Unmarshal(text, &s); err != nil {
		return electionState{}, false, &checkpoint.MalformedError{File: name, Reason: err.Error()}
	}
	if s.DataVersion > 1 {
		return electionState{}, false, fmt.Errorf("read %s: data_version %d is not known: a newer Kafka has written it",
			name, s.DataVersion)
	}
	if s.DataVersion < 0 || s.LeaderEpoch < 0 {
		return electionState{}, false, &checkpoint.MalformedError{File: name,
			Reason: fmt.Sprintf("data_version %d, leaderEpoch %d", s.DataVersion, s.LeaderEpoch)}
	}
	e := electionState{LeaderID: s.LeaderID, LeaderEpoch: s.LeaderEpoch, DataVersion: s.DataVersion}
	for _, v := range s.CurrentVoters {
		e.Voters = append(e.Voters, v.VoterID)
	}
	return e, true, nil
}

// encode returns the file's content as Kafka writes it.
func (e electionState) encode() []byte {
	var s any
	if e.DataVersion == 0 {
		v0 := stateV0{LeaderID: e.LeaderID, LeaderEpoch: e.LeaderEpoch, VotedID: -1}
		for _, id := range e.Voters {
			v0.CurrentVoters = append(v0.CurrentVoters, votersV0{id})
		}
		s = v0
	} else {
		s = stateV1{LeaderID: e.LeaderID, LeaderEpoch: e.LeaderEpoch, VotedID: -1,
			VotedDirectoryID: "AAAAAAAAAAAAAAAAAAAAAA", DataVersion: e.DataVersion}
	}
	text, err := json.Marshal(s)
	if err != nil {
		panic(err) // structs of numbers and strings always marshal
	}
	return text
}

func (e electionState) write(fsys vfs.FS, dir string) error {
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, layout.QuorumStateFile), e.encode())
}

// readState reads quorum-state. It can set a malformed file aside, because the log also records the leader epochs and
// the voters.
func (j *journal) readState() (electionState, bool, error) {
	state, known, err := readState(j.o.FS, j.dir)
	if !errors.As(err, new(*checkpoint.MalformedError)) {
		return state, known, err
	}
	return electionState{}, false, j.setAside(filepath.Join(j.dir, layout.QuorumStateFile), err)
}
