package share

import "tidemark/internal/coordinators/share/sharestate"

// Letter stands for the dead letters of a range of offsets (KIP-1191). Each offset gets one, even if it has no record.
type Letter struct {
	First, Last int64
	Count       int16 // of deliveries
	Rejected    bool  // otherwise the last attempt has failed
}

// HasLetters reports whether Settle may return letters for the write.
func (w *Write) HasLetters() bool { return len(w.letters) > 0 }

// Owed returns the letters that the previous leader has left in a restored partition. The store lacks their reason, so
// a record that was rejected at its last attempt counts as one whose last attempt has failed.
func (p *Partition) Owed(c Config) (letters []Letter) {
	for r := range p.runs {
		if r.delivery == sharestate.Archiving {
			letters = append(letters, Letter{r.first, r.last, r.count, r.count < c.DeliveryLimit})
		}
	}
	return letters
}

// Archive ends the delivery of records whose letters are written or given up. That holds whatever becomes of the Write:
// without it, the next leader only repeats the letters. It also covers records below the start offset, so that the
// store learns of that offset.
func (p *Partition) Archive(letters []Letter) *Write {
	w := &Write{final: true}
	for _, l := range letters {
		p.archive(l.First, l.Last, sharestate.Archiving)
		w.add(&run{first: l.First, last: l.Last, delivery: sharestate.Archived, count: l.Count})
	}
	return p.seal(w)
}
