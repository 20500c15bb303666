// Package dirargs resolves the DIR arguments of "tidemark log" and "tidemark why" to partitions. It shows a backup as a
// log directory, and tells the user what a directory lacks.
package dirargs

import (
	"fmt"
	"slices"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/output/console"
	"tidemark/internal/human"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/mount"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/vfs"
)

// Resolver finds the partitions in the arguments of one command.
type Resolver struct {
	FS    vfs.FS // shows the backups in Views as log directories
	Views backup.Views
	Point cmdflags.PointNumber

	console *console.Console
	config  *cmdflags.Config
}

// New returns a resolver for the real file system. It needs --config to recognize a directory of objects.
func New(c *console.Console, config *cmdflags.Config) *Resolver {
	return &Resolver{FS: vfs.OS(), console: c, config: config}
}

// KeepCacheCold makes the command's reads leave the page cache as it is. A diagnosis calls it before it reads anything.
func (r *Resolver) KeepCacheCold() { r.FS = filecache.KeepCold(r.FS) }

// Selection limits the notes and omissions of [Resolver.Resolve] to the partitions that a command reads.
type Selection struct {
	Topics    cmdflags.Topics
	Partition func(int32) bool // nil selects all
}

func (s Selection) includes(t target.Target) bool {
	return s.Topics.Selects(t.Topic) && (s.Partition == nil || s.Partition(t.Partition))
}

// Resolve returns all partitions in args, and what the backups among them lack. It warns about ZooKeeper-mode
// directories, whose topic configs are unknown.
func (r *Resolver) Resolve(args []string, selected Selection) ([]target.Target, []target.Omission, error) {
	if err := r.RejectBuckets(args); err != nil {
		return nil, nil, err
	}
	all, err := r.resolvePaths(args)
	if err != nil {
		for _, arg := range args {
			err = mount.SuggestPrefix(r.FS, arg, err)
		}
		return nil, nil, err
	}
	omitted := r.explainBackups(args, all, selected)
	for _, dir := range target.ZooKeeperModeDirs(r.FS, all) {
		r.console.Env.Advise("%s is from ZooKeeper mode: its topic configs are in ZooKeeper, and are not known here", dir)
	}
	return all, omitted, nil
}

// IsBucket reports whether an argument is an s3:// URL or is inside a directory of objects. It sends no request.
func (r *Resolver) IsBucket(arg string) bool {
	s, _ := r.config.StoreSettings() // an error is reported when the store is opened
	return mount.IsBucket(vfs.OS(), arg, s)
}

// RejectBuckets returns an error if an argument is a bucket, for subcommands that need a local directory.
func (r *Resolver) RejectBuckets(args []string) error {
	i := slices.IndexFunc(args, r.IsBucket)
	if i < 0 {
		return nil
	}
	return fmt.Errorf("%s is a bucket, and this command needs a log directory: specify a broker's log directory, "+
		"copy records into one with tidemark log export, or restore a node with tidemark log restore", args[i])
}

// AbridgeNames lists the first few topics or partitions for a message.
func AbridgeNames(names []string) string {
	const most = 12
	return human.ListFirst(names, most)
}
