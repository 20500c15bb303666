package inspect

import (
	"bufio"
	"container/heap"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"os"
	"slices"
)

// runFile is the temporary file of a [Sorter]. Its zero value is empty.
type runFile struct {
	file   *os.File
	ends   []int64 // the position after each run
	topics []string
	index  map[string]int64 // in topics
}

func (f *runFile) empty() bool { return f.file == nil }

func (f *runFile) close() {
	if f.file != nil {
		_ = f.file.Close() // its content is no longer needed
	}
}

// write appends a run. Each line consists of its numbers, its key and its text.
//
//nolint:forbidigo // the file is scratch space of this process, and the log's file system may be a bucket
func (f *runFile) write(lines []*Line) (err error) {
	if f.file == nil {
		if f.file, err = os.CreateTemp("", "tidemark-sort-"); err != nil {
			return err
		}
		f.index = map[string]int64{}
		if err := os.Remove(f.file.Name()); err != nil { // no records stay behind, even if the process is killed
			return err
		}
	}
	w := bufio.NewWriterSize(f.file, 64<<10)
	for _, l := range lines {
		var tombstone int64
		if l.Tombstone {
			tombstone = 1
		}
		head := w.AvailableBuffer()
		for _, n := range [...]int64{f.indexOf(l.Topic), int64(l.Partition), l.Offset, l.Timestamp, tombstone,
			int64(len(l.Key)), int64(len(l.Text))} {
			head = binary.AppendVarint(head, n)
		}
		_, _ = w.Write(head) // Flush returns the error
		_, _ = w.Write(l.Key)
		_, _ = w.Write(l.Text)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	end, err := f.file.Seek(0, io.SeekCurrent)
	f.ends = append(f.ends, end)
	return err
}

func (f *runFile) indexOf(topic string) int64 {
	if _, known := f.index[topic]; !known {
		f.index[topic] = int64(len(f.topics))
		f.topics = append(f.topics, topic)
	}
	return f.index[topic]
}

// merge yields the lines of all runs in order. It divides the memory among the runs, and holds the text of only one
// line at a time.
func (f *runFile) merge(order func(a, b *Line) int, memory int) iter.Seq2[*Line, error] {
	return func(yield func(*Line, error) bool) {
		h, err := f.open(order, memory)
		var text []byte
		for err == nil && h.Len() > 0 {
			r := h.runs[0]
			if text, err = r.read(text, r.textBytes); err != nil {
				break
			}
			r.line.Text = text
			if !yield(&r.line, nil) {
				return
			}
			r.line.Text = nil
			if err = r.next(f.topics); errors.Is(err, io.EOF) {
				heap.Pop(h)
				err = nil
			} else {
				heap.Fix(h, 0)
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

func (f *runFile) open(order func(a, b *Line) int, memory int) (*runHeap, error) {
	h, start := &runHeap{order: order}, int64(0)
	for _, end := range f.ends {
		section := io.NewSectionReader(f.file, start, end-start)
		r := &sortedRun{in: bufio.NewReaderSize(section, min(memory/len(f.ends), 64<<10))}
		if err := r.next(f.topics); err != nil {
			return nil, err
		}
		heap.Push(h, r)
		start = end
	}
	return h, nil
}

// sortedRun reads one run. It is positioned before the text of a line.
type sortedRun struct {
	line      Line
	textBytes int64
	in        *bufio.Reader
}

func (r *sortedRun) next(topics []string) (err error) {
	var topic, partition, tombstone, keyBytes int64
	l := &r.line
	for _, n := range [...]*int64{&topic, &partition, &l.Offset, &l.Timestamp, &tombstone, &keyBytes, &r.textBytes} {
		if *n, err = binary.ReadVarint(r.in); err != nil {
			return err
		}
	}
	l.Topic = topics[topic]
	l.Partition = int32(partition)
	l.Tombstone = tombstone != 0
	l.Key, err = r.read(l.Key, keyBytes)
	return err
}

func (r *sortedRun) read(buffer []byte, size int64) ([]byte, error) {
	buffer = slices.Grow(buffer[:0], int(size))[:size]
	_, err := io.ReadFull(r.in, buffer)
	return buffer, err
}

type runHeap struct {
	order func(a, b *Line) int
	runs  []*sortedRun
}

func (h *runHeap) Len() int           { return len(h.runs) }
func (h *runHeap) Less(i, j int) bool { return h.order(&h.runs[i].line, &h.runs[j].line) < 0 }
func (h *runHeap) Swap(i, j int)      { h.runs[i], h.runs[j] = h.runs[j], h.runs[i] }
func (h *runHeap) Push(r any)         { h.runs = append(h.runs, r.(*sortedRun)) }

func (h *runHeap) Pop() any {
	last := h.runs[len(h.runs)-1]
	h.runs = h.runs[:len(h.runs)-1]
	return last
}
