package storage

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/config/provider"
	"tidemark/internal/kafka"
	"tidemark/internal/security/secretfile"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

const classRuntime = "java.lang.RuntimeException"

// formatter holds what format writes into each directory.
type formatter struct {
	node
	cluster   string
	bootstrap bootstrapMetadata
	voters    []record.VoterInfo
}

// FormatWithVoters is "format --initial-controllers" for settings that are not in a file.
func FormatWithVoters(env *cli.Env, props map[string]string, cluster, voters string) error {
	resolved, err := provider.Resolve(props, provider.LocalSystem())
	if err != nil {
		return err
	}
	n, err := newNode(resolved)
	if err != nil {
		return err
	}
	return format(env, n, argparse.Values{"--cluster-id": cluster, "--initial-controllers": voters})
}

// format implements "kafka-storage format". It checks the options and all directories before it writes to any of them.
func format(env *cli.Env, n node, values argparse.Values) (err error) {
	secretfile.RestrictNewFiles()
	f := formatter{node: n, cluster: values["--cluster-id"]}
	if f.cluster == "" {
		return errors.New("--cluster-id is empty: create an id with kafka-storage random-uuid")
	}
	if err := cli.CheckNewLogDirs(map[string]string{"log.dirs": strings.Join(n.dirs, ",")}); err != nil {
		return err
	}
	if f.bootstrap, err = parseBootstrap(values); err != nil {
		return err
	}
	if f.voters, err = n.initialVoters(values); err != nil {
		return err
	}
	if err := f.bootstrap.build(len(n.QuorumVoters) == 0, values.All("--add-scram"), n.providers); err != nil {
		return err
	}
	unformatted, err := n.unformatted(f.cluster, values.Has("--ignore-formatted"))
	if err == nil || n.hasFormattedMetadata() {
		f.warnOfIgnoredUsers(env)
	}
	if err != nil {
		return err
	}
	if len(unformatted) == 0 {
		fmt.Fprintln(env.Stdout, "All of the log directories are already formatted.")
		return nil
	}
	fmt.Fprintln(env.Stdout, "Bootstrap metadata: "+f.bootstrap.String())
	for _, dir := range unformatted {
		if err := f.formatDirectory(env, dir); err != nil {
			return err
		}
	}
	return nil
}

func (n node) hasFormattedMetadata() bool {
	_, err := readMeta(n.MetadataLogDir, n.dirs)
	return err == nil
}

// clusterIDError means that a directory is formatted with another cluster id.
type clusterIDError struct{ error }

func (e clusterIDError) Unwrap() error { return e.error }

// unformatted returns the directories to format, in Kafka's order. The others must belong to this cluster and node.
func (n node) unformatted(cluster string, ignoreFormatted bool) (empty []string, err error) {
	var formatted []string
	for _, dir := range n.dirs {
		switch m, err := readMeta(dir, n.dirs); {
		case errors.Is(err, fs.ErrNotExist):
			empty = append(empty, dir)
		case err != nil:
			return nil, err
		case m.ClusterID != cluster:
			return nil, clusterIDError{cli.Fail(classRuntime, "Invalid cluster.id in: %s. Expected %s, but read %s\n"+
				"tidemark: the directory already belongs to a cluster. To add a directory to this node, pass the stored id "+
				"and --ignore-formatted. To discard the node's data, stop it and empty its log directories",
				metaFile(dir), cluster, m.ClusterID)}
		case m.NodeID != n.NodeID:
			return nil, cli.Fail(classRuntime, "Stored node id %d doesn't match previous node id %d in %s. If you moved your "+
				"data, make sure your configured node id matches. If you intend to create a new node, you should remove all "+
				"data in your data directories.", m.NodeID, n.NodeID, metaFile(dir))
		default:
			formatted = append(formatted, dir)
		}
	}
	if len(formatted) > 0 && !ignoreFormatted {
		cli.HashOrderBy(formatted, len(formatted)*4/3+1, cli.JavaHash) // the capacity of a copied Java HashMap
		return nil, terseError("Log directory " + formatted[0] + " is already formatted. Use --ignore-formatted to ignore " +
			"this directory and format the others.")
	}
	cli.HashOrderBy(empty, 0, cli.JavaHash)
	return empty, nil
}

// identify returns Kafka's name for the type of a directory, and the id that the directory gets.
func (f formatter) identify(dir string) (kind string, id kafka.UUID, err error) {
	self := slices.IndexFunc(f.voters, func(v record.VoterInfo) bool { return v.ID == f.NodeID })
	switch {
	case dir != f.MetadataLogDir:
		kind = "data"
	case f.voters == nil:
		kind = "metadata"
	case self < 0:
		kind = "dynamic metadata"
	default:
		return "dynamic metadata voter", f.voters[self].DirectoryID, nil
	}
	id, err = controller.NewUUID(rand.Reader)
	return kind, id, err
}

// formatDirectory writes meta.properties last, so that an interrupted run leaves the directory unformatted.
func (f formatter) formatDirectory(env *cli.Env, dir string) (err error) {
	kind, id, err := f.identify(dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Stdout, "Formatting %s directory %s with metadata.version %s.\n", kind, dir, f.bootstrap.release)
	set, err := logdir.Open(logdir.Options{FS: vfs.OS(), Dirs: []string{dir}, Clock: env.Now,
		NewID: func() kafka.UUID { return id }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close(-1)) }()
	if err := metalog.WriteBootstrapRecords(vfs.OS(), dir, env.Now(), f.bootstrap.records); err != nil {
		return err
	}
	if dir == f.MetadataLogDir && f.voters != nil {
		if err := metalog.WriteVoters(vfs.OS(), dir, env.Now(), f.voters); err != nil {
			return err
		}
	}
	return set.Format(f.cluster, f.NodeID)
}
