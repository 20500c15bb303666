package index

import (
	"tidemark/internal/filecache"
	"tidemark/vfs"
)

// Former names.
type (
	FileCache = filecache.Cache
	File      = filecache.File
)

// NewFileCache is the former name of filecache.New.
func NewFileCache(fsys vfs.FS, limit int) *filecache.Cache { return filecache.New(fsys, limit) }
