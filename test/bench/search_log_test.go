//go:build linux && oracle

package bench

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/record"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

const (
	orderPrefix = "order-"
	rareKey     = orderPrefix + "0000004711"
)

// orderLog has rareKey once in each segment. All other keys are unique, which gives the largest key index.
type orderLog struct {
	shapedLog
	matches []int64 // the offsets of rareKey
}

// writeOrders writes segments of the given size. With roll, an empty active segment follows them.
func (s *session) writeOrders(dir string, segments int, segmentBytes int64, roll bool) *orderLog {
	const batchRecords, valueBytes, firstOrder = 46, 325, 1_000_000_000
	s.check(os.MkdirAll(dir, 0o755))
	config := commitlog.DefaultConfig()
	config.SegmentMs, config.SegmentBytes = math.MaxInt64, math.MaxInt32
	log, err := commitlog.Open(commitlog.Options{FS: vfs.OS(), Dir: dir, Topic: "orders", Config: config,
		Background: func(func()) {}})
	s.check(err)
	l, rng := &orderLog{shapedLog: shapedLog{dir: dir}}, rand.New(rand.NewPCG(1, 1))
	w := &shapeWriter{shapedLog: &l.shapedLog, log: log}
	text, key, steps := words(rng, 1<<20), []byte(orderPrefix), []int64{0}
	for range segments {
		match := l.end + rng.Int64N(segmentBytes/(16<<10)*batchRecords)
		l.matches = append(l.matches, match)
		for size := int64(0); size < segmentBytes; {
			w.builder.Reset(record.DefaultBuilderOptions())
			for offset := l.end; offset < l.end+batchRecords; offset++ {
				key = strconv.AppendInt(key[:len(orderPrefix)], firstOrder+offset, 10)
				if offset == match {
					copy(key, rareKey)
				}
				if err := w.builder.Append(base+offset, key, text[rng.IntN(1<<19):][:valueBytes], nil); err != nil {
					s.b.Fatal(err)
				}
			}
			batch := w.builder.Bytes()
			w.add(batch, steps)
			size += int64(len(batch))
		}
		w.flush()
		s.check(errors.Join(w.err, s.ctx.Err()))
		if roll {
			s.check(log.Roll())
		}
	}
	s.check(errors.Join(log.CloseUnsynced(), removeOwnFiles(dir)))
	return l
}

// checkMatches returns an error unless the records in a command's output are exactly those with rareKey.
func (l *orderLog) checkMatches(output string) error {
	records := slices.DeleteFunc(strings.Split(output, "\n"), func(line string) bool {
		return !strings.Contains(line, orderPrefix)
	})
	if !slices.EqualFunc(records, l.matches, func(line string, offset int64) bool {
		fields := strings.Split(line, "\t")
		return slices.Contains(fields, rareKey) && slices.Contains(fields, fmt.Sprint(offset))
	}) {
		return fmt.Errorf("want %s at the offsets %v, got\n%.5000s", rareKey, l.matches, output)
	}
	return nil
}

// serveBucket starts an S3 server in root with the rolled segments of a partition directory. The log objects are hard
// links to the segments.
func (s *session) serveBucket(root, dir string) *s3test.Server {
	server, bucketDir := s3test.Rclone(s.b, root), filepath.Join(root, s3test.Bucket)
	bases := tiertest.Bases(s.b, vfs.OS(), dir)
	for i, next := range bases[1:] {
		links := map[string]string{objects.LogSuffix: filepath.Join(dir, layout.FileName(bases[i], layout.Log))}
		store := tiertest.Open(s.b, &linking{bucket.FileStore(vfs.OS(), bucketDir), bucketDir, links}, tier.Settings{})
		tiertest.UploadOne(s.b, vfs.OS(), dir, store, bases[i], next)
	}
	return server
}
