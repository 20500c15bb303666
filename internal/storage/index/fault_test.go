package index

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// indexScript appends, truncates and trims. It returns the entries that were written, and the first error.
func indexScript(x *OffsetIndex, y *TimeIndex, z *TxnIndex) (n [3]int, err error) {
	for i := int64(1); i <= 4; i++ {
		if err := x.Append(i, i*10); err != nil {
			return n, err
		}
		n[0]++
		if _, err := y.Append(i, i, false); err != nil {
			return n, err
		}
		n[1]++
		if err := z.Append(AbortedTxn{1, i, i, i + 1}); err != nil {
			return n, err
		}
		n[2]++
	}
	for i, truncate := range []func(int64) error{x.Truncate, y.Truncate} {
		if err := truncate(3); err != nil {
			return n, err
		}
		n[i] = 2
	}
	for _, step := range []func() error{x.Sync, y.Sync, z.Sync, x.Trim, y.Trim, x.Grow, y.Grow, x.Trim, y.Trim,
		x.Close, y.Close, z.Close} {
		if err := step(); err != nil {
			return n, err
		}
	}
	return n, nil
}

// Whatever call fails, the indexes hold the entries whose appends succeeded.
func TestFailuresLeaveEntries(t *testing.T) {
	var disk *vfs.Mem
	fresh := func() vfs.FS {
		disk = vfs.NewMem()
		must.Succeed(t, disk.MkdirAll("/p", 0o755))
		return disk
	}
	faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
		o := Options{Files: filecache.New(fsys, 2), Pages: NewCache(1 << 16), MaxSizeBytes: 240}
		named := func(name string) Options { o.Name = "/p/0." + name; return o }
		x, y, z := OpenOffsetIndex(named("index")), OpenTimeIndex(named("timeindex")), OpenTxnIndex(named("txnindex"))
		want, err := indexScript(x, y, z)
		for i, length := range []func() (int, error){x.Len, y.Len, z.Len} {
			if got, lerr := length(); lerr != nil || got != want[i] {
				t.Errorf("script: %v; index %d has %d entries, want %d: %v", err, i, got, want[i], lerr)
			}
		}
		if err != nil {
			return err
		}
		o.Files = filecache.New(disk, 2)
		x, y, z = OpenOffsetIndex(named("index")), OpenTimeIndex(named("timeindex")), OpenTxnIndex(named("txnindex"))
		for i, length := range []func() (int, error){x.Len, y.Len, z.Len} {
			if got, err := length(); err != nil || got != want[i] {
				t.Errorf("index %d reopened has %d entries, want %d: %v", i, got, want[i], err)
			}
		}
		return nil
	})
}

func TestSyncReachesTheDiskOnlyAfterAChangeOrAFailure(t *testing.T) {
	var syncs int
	var failure error
	disk := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, _ string) error {
		if op != faultfs.Sync {
			return nil
		}
		syncs++
		return failure
	}))
	o := Options{Files: filecache.New(disk, 2), Name: "/0.index", MaxSizeBytes: 240}
	x := OpenOffsetIndex(o)
	for i, change := range []func() error{
		func() error { return nil }, // Sync creates the file
		func() error { return x.Append(1, 10) },
		x.Trim, x.Grow, x.Reset, x.Remove,
		func() error { x = OpenOffsetIndex(o); return nil }, // a killed process may have left unsynced bytes
		func() error {
			must.Succeed(t, x.Reset())
			failure = syscall.EIO
			if x.Sync() == nil {
				t.Error("a failed sync returned no error")
			}
			failure = nil
			return nil
		},
	} {
		must.Succeed(t, change())
		syncs = 0
		must.Succeed(t, x.Sync())
		must.Succeed(t, x.Sync())
		if syncs != 1 {
			t.Errorf("change %d: %d syncs, want 1", i, syncs)
		}
	}
}

func TestLookupIsCorrectOrReportsTheIOError(t *testing.T) {
	open := func(fsys vfs.FS) (*OffsetIndex, *TimeIndex, *TxnIndex) {
		o := Options{Files: filecache.New(fsys, 3), MaxSizeBytes: 1 << 16}
		named := func(name string) Options { o.Name = name; return o }
		return OpenOffsetIndex(named("/index")), OpenTimeIndex(named("/time")), OpenTxnIndex(named("/txn"))
	}
	disk := vfs.NewMem()
	x, y, z := open(disk)
	for i := int64(1); i <= 2000; i++ { // several pages
		_, err := y.Append(2*i, 2*i, false)
		must.Succeed(t, errors.Join(err, x.Append(2*i, i), z.Append(AbortedTxn{1, 2 * i, 2 * i, 2*i + 1})))
	}
	must.Succeed(t, errors.Join(x.Trim(), y.Trim()))
	fresh := func() vfs.FS { return disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 1) }
	for _, key := range []int64{101, 3901} {
		faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
			x, y, z := open(fsys)
			floor, _, err1 := x.Lookup(key)
			after, _, err2 := y.After(key)
			txns, _, err3 := z.CollectBelow(key+3, key, key+9)
			err4 := errors.Join(x.Check(CheckOptions{}), x.Truncate(key), y.Truncate(key), z.Truncate(key))
			last, _, err5 := y.Last()
			kept, err6 := OpenTxnIndex(z.o).All()
			err := errors.Join(err1, err2, err3, err4, err5, err6)
			got := [...]int64{floor.Offset, after.Offset, int64(len(txns)), last.Offset, int64(len(kept)), x.snapshot().n}
			if want := [...]int64{key - 1, key + 1, 1, key - 1, key / 2, key / 2}; err == nil && got != want {
				t.Errorf("%v, want %v", got, want)
			}
			return err
		})
	}
}

func TestSyncMakesAbortedTransactionsDurable(t *testing.T) {
	disk := vfs.NewMem()
	open := func(fsys vfs.FS) *TxnIndex { return OpenTxnIndex(Options{Files: filecache.New(fsys, 1), Name: "/txn"}) }
	x := open(disk)
	must.Succeed(t, errors.Join(x.Sync(), x.Reset(), x.Append(AbortedTxn{1, 0, 0, 1}), x.Sync(), disk.SyncDir("/")))
	if got, err := open(disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)).All(); len(got) != 1 {
		t.Errorf("after a power loss: %v, %v", got, err)
	}
}

func TestCreatedTxnIndexIsDurable(t *testing.T) {
	disk := vfs.NewMem()
	options := func(fsys vfs.FS) Options { return Options{Files: filecache.New(fsys, 1), Name: "/txn"} }
	must.Value(CreateTxnIndex(options(disk), []AbortedTxn{{1, 0, 0, 1}}))
	must.Succeed(t, disk.SyncDir("/"))
	if got, err := OpenTxnIndex(options(disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0))).All(); len(got) != 1 {
		t.Errorf("after a power loss: %v, %v", got, err)
	}
}
