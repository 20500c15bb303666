package record

import (
	"encoding/base64"
	"math/rand/v2"
	"testing"
)

func TestZstdCompressesDataWithoutRepetitions(t *testing.T) {
	random := make([]byte, 3<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	text := base64.StdEncoding.AppendEncode(nil, random)
	got, err := AppendCompressed(nil, Zstd, 0, text)
	if err != nil || len(got) > len(text)*4/5 {
		t.Errorf("%d bytes of base64 became %d: %v", len(text), len(got), err)
	}
}
