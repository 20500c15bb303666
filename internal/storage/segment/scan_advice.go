package segment

import (
	"tidemark/internal/storage/disk/filecache"
	"tidemark/record"
)

// A timestamp lookup reads a few batch headers and one batch. On a cold disk each of those reads would be a request of
// its own, because the kernel reads ahead only after consecutive pages. So the lookup advises the kernel of the whole
// range first. Unlike one large read, that copies nothing if the log is already in the page cache.
const (
	firstAdviceBytes = 64 << 10 // three index intervals, even with batches of 16 KiB
	laterAdviceBytes = 252 << 10
)

// advise asks the kernel for the bytes [pos, end) of the log, unless the scanner has done so before.
func (sc *scanner) advise(pos, end int64) error {
	if pos, end = max(pos, sc.advised), min(end, sc.end); pos >= end {
		return nil
	}
	sc.advised = end
	if pos/pageBytes == (end-1)/pageBytes || sc.s.Fresh(pos) {
		return nil // the system call could not save a request
	}
	log := sc.s.files().log
	f, err := log.Acquire()
	if err != nil {
		return err
	}
	defer log.Release()
	_ = filecache.WillNeed(f, pos, end-pos) // the reads work without it
	return nil
}

// prefetchStart precedes the first read of a scan from an index entry, whose interval has the given length. Between
// small batches, one read of all that the scan is likely to need replaces both the advice and several small reads.
func (sc *scanner) prefetchStart(intervalBytes int64) error {
	if sc.opts.intervals == 0 || intervalBytes <= 0 || intervalBytes > sc.s.backend.maxPrefetchedInterval() {
		return sc.adviseStart()
	}
	n := sc.opts.intervals*intervalBytes + record.HeaderSize
	if !sc.opts.noAdvice {
		sc.advised = sc.End() + n
	}
	return sc.Scanner().Prefetch(int(n))
}

// adviseStart precedes the first read of a lookup.
func (sc *scanner) adviseStart() error {
	if sc.opts.noAdvice {
		return nil
	}
	return sc.advise(sc.End(), sc.End()+firstAdviceBytes)
}

// adviseMore extends the range of adviseStart before the next header leaves it. That does not pay between large
// batches, or in a scan of every byte, for which the kernel reads ahead by itself.
func (sc *scanner) adviseMore() error {
	if sc.advised == 0 || sc.End()+record.HeaderSize <= sc.advised || sc.opts.checksums ||
		sc.Header().SizeBytes > firstAdviceBytes {
		return nil
	}
	return sc.advise(sc.End(), sc.End()+laterAdviceBytes)
}
