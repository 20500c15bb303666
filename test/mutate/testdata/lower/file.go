// Package lower has a sync with each possible result.
package lower

// File counts its syncs.
type File struct{ Syncs int }

func (f *File) sync() error {
	f.Syncs++
	return nil
}

func (f *File) syncAndClose(done chan struct{}) { close(done) }

// Write is tested here.
func (f *File) Write() error { return f.sync() }

// Close is tested only in package upper.
func (f *File) Close(done chan struct{}) { f.syncAndClose(done) }

// Rename is tested, but its syncs are not.
func (f *File) Rename() error {
	_ = f.sync()
	return f.sync()
}

// Remove is not tested.
func (f *File) Remove() error { return f.sync() }
