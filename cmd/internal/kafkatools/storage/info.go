package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/storage/format/checkpoint"
)

// info prints the directories, the identity of the first formatted one, and any problems.
func info(env *cli.Env, dirs []string) error {
	var found, problems []string
	var first *checkpoint.MetaProperties
	for _, dir := range dirs {
		if stat, err := os.Stat(dir); err != nil {
			problems = append(problems, dir+" does not exist")
			continue
		} else if !stat.IsDir() {
			problems = append(problems, dir+" is not a directory")
			continue
		}
		found = append(found, dir)
		switch m, err := readMeta(dir, dirs); {
		case errors.Is(err, fs.ErrNotExist):
			problems = append(problems, dir+" is not formatted.")
		case err != nil:
			problems = append(problems, fmt.Sprintf("Error loading %s: %v", metaFile(dir), err))
		case first == nil:
			first = &m
		case m.ClusterID != first.ClusterID:
			problems = append(problems, "Mismatched cluster IDs between storage directories.")
		case m.NodeID != first.NodeID:
			problems = append(problems, "Mismatched node IDs between storage directories.")
		}
	}
	printList(env, "log directory", "log directories", found)
	if first != nil {
		id := ""
		if first.DirectoryID != [16]byte{} {
			id = "directory.id=" + first.DirectoryID.String() + ", "
		}
		fmt.Fprintf(env.Stdout, "Found metadata: {cluster.id=%s, %snode.id=%d, version=1}\n\n",
			first.ClusterID, id, first.NodeID)
	}
	printList(env, "problem", "problems", problems)
	if len(problems) > 0 {
		return &cli.Exit{Code: 1}
	}
	return nil
}

func printList(env *cli.Env, noun, plural string, items []string) {
	if len(items) > 1 {
		noun = plural
	}
	if len(items) > 0 {
		fmt.Fprintf(env.Stdout, "Found %s:\n  %s\n\n", noun, strings.Join(items, "\n  "))
	}
}
