package checkpoint

import (
	"testing"

	"tidemark/internal/kafka"
)

func TestEveryFlippedBitOfATopicIDIsRecognized(t *testing.T) {
	for last := range byte(4) {
		id := kafka.UUID{0: 77, 7: 200, 15: last}
		for bit := range 8 * len(id.String()) {
			text := []byte(id.String())
			text[bit/8] ^= 1 << (bit % 8)
			if stored, err := kafka.ParseUUID(string(text)); err == nil && stored != id && !IsCorruptedID(stored, id) {
				t.Errorf("%s counts as another id than %v", text, id)
			}
		}
	}
}
