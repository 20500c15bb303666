package storage

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/controller"
	"tidemark/internal/logdir"
	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
	"tidemark/record"
	"tidemark/vfs"
)

const classRuntime = "java.lang.RuntimeException"

// unsupported lists the options of format that are refused, each with advice.
var unsupported = [][2]string{
	{"--add-scram", "Tidemark has no SASL logins, so leave the option out"},
	{"--feature", "choose the features with --release-version"},
	{"--no-initial-controllers", "the quorum has one voter, so use --standalone"},
	{"--initial-controllers", "the quorum has one voter, so use --standalone"},
}

func format(env *cli.Env, n node, values argparse.Values) error {
	release, err := findRelease(cmp.Or(values["--release-version"], cli.Version))
	if err != nil {
		return err
	}
	if err := n.checkOptions(values); err != nil {
		return err
	}
	cluster := values["--cluster-id"]
	empty, err := n.unformatted(cluster, values.Has("--ignore-formatted"))
	if err != nil {
		return err
	}
	if len(empty) == 0 {
		fmt.Fprintln(env.Stdout, "All of the log directories are already formatted.")
		return nil
	}
	records, description := bootstrapRecords(release)
	fmt.Fprintln(env.Stdout, "Bootstrap metadata: "+description)
	for _, dir := range empty {
		kind, voter := "data", dir == n.MetadataLogDir && values.Has("--standalone")
		if voter {
			kind = "dynamic metadata voter"
		} else if dir == n.MetadataLogDir {
			kind = "metadata"
		}
		fmt.Fprintf(env.Stdout, "Formatting %s directory %s with metadata.version %s.\n", kind, dir, release)
		if err := n.formatDirectory(env, dir, cluster, records, voter); err != nil {
			return err
		}
	}
	return nil
}

func (n node) checkOptions(values argparse.Values) error {
	for _, option := range unsupported {
		if values.Has(option[0]) {
			return fmt.Errorf("%s is not supported: %s", option[0], option[1])
		}
	}
	standalone, static := values.Has("--standalone"), len(n.QuorumVoters) > 0
	switch {
	case values["--cluster-id"] == "":
		return errors.New("--cluster-id is empty: create an id with kafka-storage random-uuid")
	case standalone && static:
		return terse("You cannot specify controller.quorum.voters and format the node with --initial-controllers or " +
			"--standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and specify " +
			"controller.quorum.bootstrap.servers instead.")
	case !standalone && !static && len(n.QuorumBootstrapServers) > 0 && slices.Contains(n.ProcessRoles, "controller"):
		return terse("Because controller.quorum.voters is not set on this controller, you must specify one of the " +
			"following: --standalone, --initial-controllers, or --no-initial-controllers.")
	}
	return nil
}

// unformatted returns the directories to format, in Kafka's order. The others must belong to this cluster and node.
func (n node) unformatted(cluster string, ignoreFormatted bool) (empty []string, err error) {
	var formatted []string
	for _, dir := range n.dirs {
		switch m, err := readMeta(dir); {
		case errors.Is(err, fs.ErrNotExist):
			empty = append(empty, dir)
		case err != nil:
			return nil, err
		case m.ClusterID != cluster:
			return nil, cli.Fail(classRuntime, "Invalid cluster.id in: %s. Expected %s, but read %s", metaFile(dir), cluster,
				m.ClusterID)
		case m.NodeID != n.NodeID:
			return nil, cli.Fail(classRuntime, "Stored node id %d doesn't match previous node id %d in %s. If you moved your "+
				"data, make sure your configured node id matches. If you intend to create a new node, you should remove all "+
				"data in your data directories.", m.NodeID, n.NodeID, metaFile(dir))
		default:
			formatted = append(formatted, dir)
		}
	}
	if len(formatted) > 0 && !ignoreFormatted {
		cli.HashOrderBy(formatted, len(formatted)*4/3+1, cli.JavaHash) // Java sizes the copy of a map to fit
		return nil, terse("Log directory " + formatted[0] + " is already formatted. Use --ignore-formatted to ignore " +
			"this directory and format the others.")
	}
	cli.HashOrderBy(empty, 0, cli.JavaHash)
	return empty, nil
}

// formatDirectory writes meta.properties last, so that an interrupted run leaves the directory unformatted.
func (n node) formatDirectory(env *cli.Env, dir, cluster string, records []metadata.Record, voter bool) (err error) {
	id, err := controller.NewUUID(rand.Reader)
	if err != nil {
		return err
	}
	set, err := logdir.Open(logdir.Options{FS: vfs.OS(), Dirs: []string{dir}, Clock: env.Now,
		NewID: func() [16]byte { return id }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close(-1)) }()
	if err := quorum.WriteBootstrapRecords(vfs.OS(), dir, env.Now(), records); err != nil {
		return err
	}
	if voter {
		self := record.Voter{ID: n.NodeID, DirectoryID: id}
		if err := quorum.WriteSoleVoter(vfs.OS(), dir, env.Now(), self, n.controllerEndpoints()); err != nil {
			return err
		}
	}
	return set.Format(cluster, n.NodeID)
}

// controllerEndpoints returns the address of the first controller listener, preferring its advertised address.
func (n node) controllerEndpoints() []record.Endpoint {
	name := n.ControllerListenerNames[0]
	for listener := range strings.SplitSeq(n.advertised, ",") {
		prefix, address, _ := strings.Cut(strings.TrimSpace(listener), "://")
		if host, port, ok := cli.HostPort(address); ok && strings.EqualFold(prefix, name) {
			return []record.Endpoint{{Name: name, Host: host, Port: uint16(port)}}
		}
	}
	for _, l := range n.Listeners {
		if strings.EqualFold(l.Name, name) {
			if l.Host == "" || l.Host == "0.0.0.0" {
				l.Host = "localhost"
			}
			return []record.Endpoint{{Name: name, Host: l.Host, Port: uint16(l.Port)}}
		}
	}
	return nil
}
