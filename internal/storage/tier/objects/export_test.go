package objects

import "encoding/json"

// Rewrite returns a manifest as this package would write it, after reading all of it.
func Rewrite(text []byte) ([]byte, error) {
	var j manifestJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return nil, err
	}
	seg, err := j.Segment.segment(j.Chunks.FileBytes)
	if err != nil {
		return nil, err
	}
	j.Segment = describe(seg)
	return j.encode()
}

// EncodeSizes is the binary form of the sizes of chunks.
var EncodeSizes = encodeSizes
