package logdir

import (
	"path/filepath"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// TestMalformedSmallFiles corrupts each small file of a directory and of a partition in turn, after a clean shutdown
// and after a kill. All records must be served, the corrupt file must be kept, and its replacement must be readable.
func TestMalformedSmallFiles(t *testing.T) {
	for _, file := range []string{checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile,
		checkpoint.LogStartOffsetFile, "a-0/" + checkpoint.PartitionMetadataFile, "a-0/" + checkpoint.LeaderEpochFile} {
		for content, data := range map[string]string{"zeros": string(make([]byte, 40)),
			"another program's": "\x7fELF\x02\x01", "torn": "0\n2\na 0"} {
			for _, clean := range []bool{true, false} {
				fsys := vfs.NewMem()
				usedDirectory(t, fsys)
				name := filepath.Join("/one", file)
				writeFile(t, fsys, name, []byte(data))
				if !clean {
					remove(t, fsys, "/one/"+cleanMarker)
				}
				s := openKnown(t, fsys)
				log, err := s.Log(partitionA)
				if err != nil || log.EndOffset() != 3 {
					t.Fatalf("%s, %s, clean %v: %v", file, content, clean, err)
				}
				if epoch, _ := log.LatestEpoch(); epoch != 7 {
					t.Errorf("%s, %s, clean %v: leader epoch %d", file, content, clean, epoch)
				}
				if id, err := log.TopicID(); err != nil || id != (kafka.UUID{9}) {
					t.Errorf("%s, %s, clean %v: topic id %v, %v", file, content, clean, id, err)
				}
				kept := filepath.Join(filepath.Dir(name), "cut-"+filepath.Base(name))
				if got := mustRead(t, fsys, kept); string(got) != data {
					t.Errorf("%s, %s, clean %v: kept %q", file, content, clean, got)
				}
				if err := s.Close(-1); err != nil {
					t.Fatal(err)
				}
				if !exists(t, fsys, name) || !exists(t, fsys, "/one/"+cleanMarker) {
					t.Errorf("%s, %s, clean %v: the directory is not whole after a clean stop", file, content, clean)
				}
			}
		}
	}
}

// openKnown opens a directory whose partitions the cluster knows.
func openKnown(t *testing.T, fsys vfs.FS) *Manager {
	t.Helper()
	s, err := Open(testOptions(fsys, &byHand{}, "/one"))
	if err == nil {
		err = s.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment {
			return Assignment{Assigned: true, TopicID: kafka.UUID{9}, Config: commitlog.DefaultConfig()}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// usedDirectory builds a directory with one partition of three records, and deletes the first record.
func usedDirectory(t *testing.T, fsys vfs.FS) {
	t.Helper()
	s := openManager(t, testOptions(fsys, &byHand{}, "/one"))
	log, err := s.Create(partitionA, kafka.UUID{9}, commitlog.DefaultConfig())
	if err == nil {
		err = log.AssignEpoch(7)
	}
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		appendIn(t, log, "v", 7)
	}
	log.UpdateHighWatermark(3)
	if err := log.SetStartOffset(1); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
}

// A log start offset from a malformed file is used if its entry is complete and the log reaches that offset.
func TestStartOffsetsOfAMalformedFile(t *testing.T) {
	for data, want := range map[string]int64{"0\n9\na 0 2\n": 2, "0\n1\na 0 2000\nb": 0, "0\n2\na 0 2": 0} {
		fsys := vfs.NewMem()
		usedDirectory(t, fsys)
		writeFile(t, fsys, "/one/"+checkpoint.LogStartOffsetFile, []byte(data))
		s := openManager(t, testOptions(fsys, &byHand{}, "/one"))
		if log, err := s.Log(partitionA); err != nil || log.StartOffset() != want || log.EndOffset() != 3 {
			t.Errorf("%q: the log starts at %d, want %d: %v", data, log.StartOffset(), want, err)
		}
		if err := s.Close(-1); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFormatRestoresTheIdentityOfAUsedDirectory(t *testing.T) {
	disk, name := vfs.NewMem(), "/one/"+checkpoint.MetaPropertiesFile
	fillPartition(t, disk, partitionA, 3, "/one", "/two")
	remove(t, disk, name)
	if s := openManager(t, testOptions(disk, &byHand{}, "/one", "/two")); anyOffline(s) || !exists(t, disk, name) {
		t.Errorf("the directories are %+v", s.Directories())
	}
}
