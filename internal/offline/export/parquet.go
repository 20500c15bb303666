package export

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/parquet"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// ParquetSummary describes the result of [Parquet].
type ParquetSummary struct {
	Type      string `json:"type"` // "parquet"
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	File      string `json:"file"`
	Records   int64  `json:"records"`
	Bytes     int64  `json:"bytes"`
	Undecoded int64  `json:"undecoded"` // keys and values that refer to a schema but failed to decode
	Warnings  int64  `json:"warnings"`
}

// Parquet writes the records that [inspect.CatDecoded] selects to a new file under out. It skips batches with a wrong
// checksum. The file's name ends in ".part" until it is complete. If the file exists, the error wraps os.ErrExist.
func Parquet(fsys vfs.FS, t target.Target, cfg commitlog.Config, o inspect.CatOptions, registry *schemas.Registry,
	out string) (*ParquetSummary, error) {
	s := &ParquetSummary{Type: "parquet", Topic: t.Topic, Partition: t.Partition,
		File: filepath.Join(out, t.Name()+".parquet")}
	warn, warnedOfTime := o.Warn, false
	o.Warn = func(text string) {
		s.Warnings++
		if warn != nil {
			warn(text)
		}
	}
	return s, exportFile(fsys, s.File, func(file io.Writer) error {
		w := parquet.NewWriter(file, t.Topic, t.Partition, parquet.Columns{JSON: registry != nil, Aborted: o.MarkAborted})
		err := inspect.CatDecoded(fsys, t, cfg, o, registry, func(r inspect.DecodedRecord) error {
			s.Records++
			if !warnedOfTime && !parquet.IsDate(r.Timestamp) {
				warnedOfTime = true
				o.Warn(fmt.Sprintf("%s: the timestamp %d at offset %d and others like it are not dates in the years 1 to 9999; "+
					"they are null in the column timestamp, so read them from timestamp_ms", t.Name(), r.Timestamp, r.Offset))
			}
			return w.Write(parquet.Row{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value,
				Headers: storedHeaders(r.Record), KeyJSON: s.jsonOf(r.DecodedKey), ValueJSON: s.jsonOf(r.DecodedValue),
				Aborted: r.Aborted})
		})
		if err == nil {
			s.Bytes, err = w.Close()
		}
		return err
	})
}

// jsonOf returns the JSON of a key or value, and counts it if decoding failed.
func (s *ParquetSummary) jsonOf(d *schemas.Decoded) []byte {
	if d == nil {
		return nil
	}
	if d.Error != "" && !d.MaybeBinary {
		s.Undecoded++
	}
	return d.JSON
}

// exportFile creates a file atomically. The fill callback writes its content.
func exportFile(fsys vfs.FS, name string, fill func(io.Writer) error) error {
	if _, err := fsys.Stat(name); err == nil {
		return &os.PathError{Op: "export to", Path: name, Err: os.ErrExist}
	}
	dir, part := filepath.Dir(name), name+partSuffix
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	_ = fsys.Remove(part) // an interrupted export may have left it; if removal fails, so does OpenFile
	f, err := fsys.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if err = errors.Join(fill(io.NewOffsetWriter(f, 0)), f.Sync(), f.Close()); err == nil {
		err = fsys.Rename(part, name)
	}
	if err != nil {
		return errors.Join(err, fsys.Remove(part))
	}
	return fsys.SyncDir(dir)
}

func storedHeaders(r inspect.Record) []record.RecordHeader {
	headers := make([]record.RecordHeader, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = record.RecordHeader{Key: h.Key, Value: h.Value}
	}
	return headers
}
