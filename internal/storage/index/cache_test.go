package index

import (
	"bytes"
	"os"
	"testing"

	"tidemark/test/harness/must"
)

func TestPageCacheBound(t *testing.T) {
	const limit = 1 << 20
	c := NewCache(limit)
	for i := range int64(2000) {
		c.put(pageKey{1, i}, bytes.Repeat([]byte{byte(i)}, pageBytes))
	}
	s := c.Stats()
	if s.SizeBytes > limit || s.SizeBytes < limit*9/10 || s.Evictions == 0 {
		t.Errorf("%+v", s)
	}
	var hits int64
	for i := range int64(2000) {
		if data, ok := c.get(pageKey{1, i}, pageBytes); ok {
			hits++
			if data[17] != byte(i) {
				t.Fatalf("page %d has the bytes of another", i)
			}
		}
	}
	if s := c.Stats(); s.Hits != hits || s.Misses != 2000-hits || hits == 0 {
		t.Errorf("%+v, %d hits", s, hits)
	}
	none := NewCache(0)
	none.put(pageKey{1, 1}, make([]byte, 8))
	if _, ok := none.get(pageKey{1, 1}, 8); ok {
		t.Error("a cache of no bytes holds a page")
	}
}

func TestFullCacheKeepsNewPages(t *testing.T) {
	c := NewCache(16 * pageBytes)
	for i := range int64(20) {
		c.put(pageKey{1, i}, make([]byte, pageBytes))
	}
	for i := int64(16); i < 20; i++ {
		if _, ok := c.get(pageKey{1, i}, pageBytes); !ok {
			t.Errorf("page %d was evicted before older ones", i)
		}
	}
}

// When an active index appends to a cached page, the page is read again and the longer version stays cached.
func TestPageGrows(t *testing.T) {
	o := testOptions(t, "x.index", 0, 1<<16)
	x := OpenOffsetIndex(o)
	for i := int64(1); i <= 1000; i++ {
		must.Succeed(t, x.Append(i, i))
		if e, ok, err := x.Lookup(i); err != nil || !ok || e.Offset != i {
			t.Fatal(i, e, ok, err)
		}
		if e, _, err := x.Lookup(i - 1); err != nil || e.Offset != i-1 { // the last entry needs no page
			t.Fatal(i-1, e, err)
		}
	}
	before := o.Pages.Stats()
	for range 100 {
		if _, _, err := x.Lookup(999); err != nil {
			t.Fatal(err)
		}
	}
	after := o.Pages.Stats()
	if after.Misses != before.Misses || after.Hits == before.Hits || after.SizeBytes > 3*pageBytes {
		t.Errorf("%+v, then %+v", before, after)
	}
}

// A lookup in a large index touches few pages.
func TestLookupTouchesFewPages(t *testing.T) {
	const n = 200_000
	o := testOptions(t, "x.index", 0, 8*n)
	data := make([]byte, 8*n)
	for i := range int64(n) {
		OffsetEntry{Offset: 3 * i, Pos: 1 + i}.encode(data[8*i:], 0)
	}
	must.Succeed(t, os.WriteFile(o.Name, data, 0o644))
	x := OpenOffsetIndex(o)
	if _, err := x.Len(); err != nil {
		t.Fatal(err)
	}
	before := o.Pages.Stats()
	if e, _, err := x.Lookup(3*123_456 + 2); err != nil || e.Pos != 123_457 {
		t.Fatal(e, err)
	}
	if got := o.Pages.Stats().Misses - before.Misses; got > 1 {
		t.Errorf("%d reads", got)
	}
}

// Time steps are found by their generation and position until they are evicted or longer ones replace them.
func TestTimeSteps(t *testing.T) {
	c := NewCache(64 << 10)
	a, b := c.NewGeneration(), c.NewGeneration()
	var none *Cache
	for _, steps := range []string{"seven", "at seven", "short"} {
		c.PutTimeSteps(a, 7, []byte(steps))
		none.PutTimeSteps(a, 7, []byte(steps))
	}
	c.PutTimeSteps(b, 7, []byte("of the other"))
	if got := c.TimeSteps(a, 7); string(got) != "at seven" || c.TimeSteps(a, 8) != nil ||
		none.TimeSteps(a, 7) != nil {
		t.Errorf("%q", got)
	}
	fresh := c.NewGeneration()
	c.PutTimeSteps(a, 8, []byte("too late"))
	if c.TimeSteps(fresh, 7) != nil || c.TimeSteps(fresh, 8) != nil || string(c.TimeSteps(b, 7)) != "of the other" {
		t.Error("generations share their time steps")
	}
	for i := range int64(1000) {
		c.PutTimeSteps(fresh, i, make([]byte, 1000))
	}
	if s := c.Stats(); s.SizeBytes > 64<<10 || s.Evictions == 0 || s.Hits+s.Misses != 0 {
		t.Errorf("%+v", s)
	}
}
