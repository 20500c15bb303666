package inspect

import "bytes"

// A pattern is fastest if every match must contain some literal text. That is true of customer-17$ and error|fatal, but
// not of (?i)error or \d{16}.

// prefilter searches raw batches for the literals that a term requires. It looks for the rarest byte of each literal,
// which is many times faster than a substring search. Byte frequencies are sampled from the first batch.
type prefilter struct {
	rarest []int // index of the rarest byte in each literal
}

// prefilterSampleBytes is the size of the sample from the first batch.
const prefilterSampleBytes = 4 << 10

// passes returns false only if no part of data can match p.
func (f *prefilter) passes(p *Term, data []byte) bool {
	if p.needed == nil {
		return true
	}
	if f.rarest == nil {
		f.learn(p.needed, data[:min(len(data), prefilterSampleBytes)])
	}
	for i, text := range p.needed {
		if containsBy(data, text, f.rarest[i]) {
			return true
		}
	}
	return p.expression != nil && escapesAny(data, p.expression.needed)
}

func (f *prefilter) learn(texts [][]byte, sample []byte) {
	var counts [256]int
	for _, b := range sample {
		counts[b]++
	}
	f.rarest = make([]int, len(texts))
	for i, text := range texts {
		for at, b := range text {
			if counts[b] < counts[text[f.rarest[i]]] {
				f.rarest[i] = at
			}
		}
	}
}

// containsBy is like bytes.Contains, but scans for the byte text[rare]. It falls back to bytes.Contains if that byte
// turns out to be common.
func containsBy(data, text []byte, rare int) bool {
	// The byte counts as common if it occurs more than once in leastMeanGap bytes, after an allowance of patience.
	const leastMeanGap, patience = 16, 8
	for start, misses := 0, 0; start+len(text) <= len(data); start, misses = start+1, misses+1 {
		if misses > patience+start/leastMeanGap {
			return bytes.Contains(data[start:], text)
		}
		gap := bytes.IndexByte(data[start+rare:], text[rare])
		if gap < 0 {
			break
		}
		if start += gap; bytes.HasPrefix(data[start:], text) {
			return true
		}
	}
	return false
}
