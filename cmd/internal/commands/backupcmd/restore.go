package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/rescuerun"
	"tidemark/cmd/internal/commands/topicrestore"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/rescue"
	"tidemark/record"
)

const restoreHelp = `Restore uses the last restore point, unless you pass --time or --point. Without --apply, it
only verifies the records and prints what it would do. If it is interrupted, run it again.
A retention limit that would delete records at once is turned off, unless you --set it, and
restored offsets get a new commit time.

With --bootstrap-server or --command-config, it restores one --topic into a running Tidemark or
Kafka cluster, by default from the last point that has the topic. It creates the topic, and
copies the committed records with their partitions and timestamps. The records get new offsets,
so it translates the committed offsets of the topic's groups, and prints how many records each
will read again or skip. Stop their consumers first.
With --offsets-only, it only sets each --group back to its offsets in the restore point.

With DIR, which must be new or empty, it creates a node of a new cluster. Tidemark or Kafka can
start on DIR once the command has finished.

For several nodes, run it on each, including dedicated controllers, with the same flags but
the node's own --node-id. Pass --point, because a new backup changes which point is the last.
Nodes whose contents differ get different cluster ids, and reject each other. The contents
depend on the point's age in days, so a node that is restored later may need --restore-time.

In DIR, records keep their offsets, and transactions that were open at the point are aborted.
Later offsets are used again, so restart all clients. Tiered topics are restored to the local
disk.

With --json, it prints objects of type "action" and "warning", and a "summary". A restore into
a cluster adds "source" and "group", and one into DIR adds "configChange" and "restoredNode".

Exit status: 0 done; 1 a dry run, something is not restored, or a retention in --set will
delete restored records; 2 the command failed or refused to run.`

const restoreExample = `  tidemark backup restore /backup /var/lib/tidemark
  tidemark backup restore --apply --time "yesterday 14:29" /backup /var/lib/tidemark
  tidemark backup restore --apply --point 42 --node-id 2 --brokers 1,2,3 /backup /var/lib/tidemark
  tidemark backup restore --apply --bootstrap-server kafka1:9092 --topic orders /backup
  tidemark backup restore --apply --bootstrap-server kafka1:9092 --offsets-only --group billing /backup`

// restoreFlags holds the flags of "backup restore".
type restoreFlags struct {
	rescue.BackupOptions
	cluster                        topicrestore.Options
	config                         cmdflags.Config // only its File; --set is for the restored topics
	apply                          bool
	time, restoreTime              string
	set, excluded, brokers, voters []string
	changed                        func(flag string) bool
}

func restoreCommand(o *options) *cobra.Command {
	var b restoreFlags
	c := &cobra.Command{
		Use: "restore BACKUP [DIR]", Short: "Restore a node, a topic or a group's offsets (dry run without --apply)",
		Long: restoreHelp, Example: restoreExample,
		PreRunE: cmdflags.RejectEmpty("time", "topic", "exclude-topic", "brokers", "initial-controllers", "config",
			"restore-time", "bootstrap-server", "command-config", "as", "group", "checkpoint-file"),
		Args: func(c *cobra.Command, args []string) error {
			if err := b.checkDestination(c, args); err != nil || b.intoCluster() {
				return err
			}
			if len(args) != 2 || slices.Contains(args, "") {
				return errors.New("specify a backup and a new directory: tidemark backup restore BACKUP DIR; " +
					"for a running cluster, pass --bootstrap-server instead of DIR")
			}
			return cmdflags.CheckLogDirName(args[1])
		},
		RunE: func(c *cobra.Command, args []string) error {
			b.From.FS, b.From.Path = o.fs, args[0]
			if b.intoCluster() {
				return b.restoreIntoCluster(c.Context(), o)
			}
			b.To = args[1]
			return b.restoreIntoDir(c.Context(), o)
		},
	}
	f := c.Flags()
	f.BoolVar(&b.apply, "apply", false, "make the changes")
	f.StringVar(&b.time, "time", "", "use the last restore point up to this `TIME`")
	f.Var((*cmdflags.PointNumber)(&b.Point), "point", "use the restore point with this `NUMBER`")
	f.StringSliceVar((*[]string)(&o.topics), "topic", nil, "only topics with these `NAMES`; * and ? match as in a shell")
	f.StringSliceVar(&b.excluded, "exclude-topic", nil, "omit the topics with these `NAMES`")
	f.StringArrayVar(&b.set, "set", nil, "`KEY=VALUE`, a topic config for all topics but the internal ones")
	f.StringVar(&b.config.File, "config", "",
		"`FILE` with the new node's settings, for its id, quorum and default retention")
	f.Int32Var(&b.NodeID, "node-id", 1, "the `ID` of this node")
	f.StringSliceVar(&b.brokers, "brokers", nil, "all brokers, each as `ID[:RACK]` (default: only this node)")
	f.Int32SliceVar(&b.Controllers, "controllers", nil, "the `IDS` of a static quorum (default: the brokers)")
	f.StringSliceVar(&b.voters, "initial-controllers", nil, "the voters of a dynamic quorum, each as `ID@HOST:PORT`")
	f.StringVar(&b.restoreTime, "restore-time", "", "the `TIME` at which the first node was restored (default: now)")
	f.Lookup("controllers").DefValue = ""
	b.changed = f.Changed
	o.completeTopics(c)
	cmdflags.NoFiles(c, "time", "point", "exclude-topic", "set", "node-id", "brokers", "controllers",
		"initial-controllers", "restore-time")
	b.addClusterFlags(o, c)
	return c
}

func (b *restoreFlags) restoreIntoDir(ctx context.Context, o *options) error {
	r, err := rescuerun.Options(o.Console, o.fs, &b.config, b.apply)
	if err != nil {
		return err
	}
	r.Report = func(v any) { o.printDirRestore(v, r.Zone) }
	summary, err := b.run(ctx, o, r)
	if err != nil {
		return err
	}
	return rescuerun.Finish(o.Console, summary, b.apply, "", o.Emit)
}

func (b *restoreFlags) run(ctx context.Context, o *options, r rescue.Options) (*rescue.Summary, error) {
	properties, err := b.config.Properties()
	if err != nil {
		return nil, err
	}
	server := r.Settings.Node().Broker()
	if properties["node.id"] != "" {
		if b.changed("node-id") && b.NodeID != server.NodeID {
			return nil, fmt.Errorf("--node-id is %d, but %s has node.id=%d", b.NodeID, b.config.File, server.NodeID)
		}
		b.NodeID = server.NodeID
	}
	err = cmp.Or(b.readPoint(o, r.Zone), b.readConfigs(o), b.readBrokers(), b.readQuorum(server))
	if err != nil {
		return nil, err
	}
	if b.restoreTime != "" {
		ms, err := o.ParseTime(b.restoreTime, r.Zone)
		if err != nil {
			return nil, fmt.Errorf("--restore-time: %w", err)
		}
		b.RestoreTimeMs = &ms
	}
	_, listed := b.Brokers[b.NodeID]
	if roles := properties["process.roles"]; roles != "" && listed != slices.Contains(server.ProcessRoles, "broker") {
		return nil, fmt.Errorf("node %d has process.roles=%s: list all brokers, and no other node, with --brokers",
			b.NodeID, roles)
	}
	left := 0
	b.Select = func(point int, topics []string) ([]string, error) {
		left = b.warnOfEarlierTopics(o, r, point)
		return selectRestored(topics, o.topics, b.excluded)
	}
	summary, err := rescue.FromBackup(ctx, r, b.BackupOptions)
	if err == nil {
		summary.Left += left
	}
	if info, statErr := o.fs.Stat(b.To); b.apply && cmp.Or(err, statErr) == nil && info.Sys().(*syscall.Stat_t).Uid == 0 {
		fmt.Fprintf(o.Env.Stderr, "note: the files belong to root; if the broker runs as another user, run chown -R USER: "+
			"%s\n", shell.Quote(b.To))
	}
	return summary, err
}

func (b *restoreFlags) readPoint(o *options, zone *time.Location) error {
	switch {
	case b.Point != 0 && b.time != "":
		return errors.New("pass either --point or --time")
	case b.time == "":
		return nil
	}
	ms, err := o.ParseTime(b.time, zone)
	if err != nil {
		return fmt.Errorf("--time: %w", err)
	}
	b.TimeMs = &ms
	if human.InFuture(ms, o.Env.Now().UnixMilli()) {
		o.WarnOfInput("the time is in the future, so the last restore point is used; check the date and --zone")
	}
	return nil
}

func (b *restoreFlags) readConfigs(o *options) (err error) {
	if b.Configs, err = cmdflags.ParseSet(b.set); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(b.Configs)) {
		cli.SuggestTopicConfig(o.Env, key)
		if rescue.IsTieringKey(key) {
			return fmt.Errorf("--set %s: configure tiered storage after the restore, with a new bucket or key prefix", key)
		}
	}
	return config.CheckTopicConfigs(b.Configs)
}

func (b *restoreFlags) readBrokers() error {
	if b.NodeID < 0 {
		return errors.New("--node-id must not be negative")
	}
	b.Brokers = map[int32]string{}
	if b.brokers == nil {
		b.Brokers[b.NodeID] = ""
	}
	for _, text := range b.brokers {
		digits, rack, _ := strings.Cut(strings.TrimSpace(text), ":")
		id, err := strconv.ParseUint(digits, 10, 31)
		_, repeated := b.Brokers[int32(id)]
		onlySomeHaveRacks := (rack != "") != strings.Contains(b.brokers[0], ":")
		if err != nil || repeated || onlySomeHaveRacks {
			return fmt.Errorf("--brokers %s: list each node id once, as in 1,2,3, or with racks 1:a,2:b,3:c", text)
		}
		b.Brokers[int32(id)] = rack
	}
	return nil
}

// readQuorum sets the controllers, and the voters of a dynamic quorum. Without a flag for them, the controllers are the
// controller.quorum.voters of --config, or else all brokers.
func (b *restoreFlags) readQuorum(server *config.Broker) error {
	if b.Controllers == nil {
		for _, v := range server.QuorumVoters {
			b.Controllers = append(b.Controllers, v.ID)
		}
	}
	switch {
	case b.voters != nil && b.Controllers != nil:
		return errors.New("--initial-controllers cannot be combined with --controllers or controller.quorum.voters")
	case b.voters == nil && b.Controllers == nil && len(server.QuorumBootstrapServers) > 0:
		return errors.New("--config describes a dynamic quorum: list its voters with --initial-controllers")
	case b.voters == nil && b.Controllers == nil:
		b.Controllers = slices.Collect(maps.Keys(b.Brokers))
	}
	for _, text := range b.voters {
		digits, address, _ := strings.Cut(strings.TrimSpace(text), "@")
		id, badID := strconv.ParseUint(digits, 10, 31)
		host, digits, _ := net.SplitHostPort(address)
		port, badPort := strconv.ParseUint(digits, 10, 16)
		if badID != nil || badPort != nil || host == "" {
			return fmt.Errorf("--initial-controllers %s: expected ID@HOST:PORT, without a directory id", text)
		}
		b.Controllers = append(b.Controllers, int32(id))
		b.Voters = append(b.Voters, record.VoterInfo{Voter: record.Voter{ID: int32(id)}, Endpoints: []record.Endpoint{
			{Name: strings.ToUpper(server.ControllerListenerNames[0]), Host: host, Port: uint16(port)}}})
	}
	slices.SortFunc(b.Voters, func(x, y record.VoterInfo) int { return cmp.Compare(x.ID, y.ID) })
	distinct := slices.Compact(slices.Sorted(slices.Values(b.Controllers)))
	switch _, isBroker := b.Brokers[b.NodeID]; {
	case len(distinct) < len(b.Controllers) || len(distinct) > 0 && distinct[0] < 0:
		return errors.New("the ids of the controllers must be distinct, and not negative")
	case b.brokers == nil && !slices.Equal(distinct, []int32{b.NodeID}):
		return errors.New("the cluster has other nodes: list all its brokers with --brokers")
	case !isBroker && !slices.Contains(distinct, b.NodeID):
		return fmt.Errorf("node %d is not in --brokers: correct --node-id, or list a dedicated controller in --controllers",
			b.NodeID)
	}
	return nil
}

// selectRestored applies --topic and --exclude-topic. An internal topic is omitted only if it is excluded by its name.
func selectRestored(topics, included, excluded []string) ([]string, error) {
	selected := map[string]bool{}
	for _, topic := range topics {
		selected[topic] = len(included) == 0 || kafka.IsInternalTopic(topic)
	}
	for i, pattern := range slices.Concat(included, excluded) {
		pattern, found := strings.TrimSpace(pattern), false
		for _, topic := range topics {
			if kafka.MatchesTopic(topic, pattern) && (!kafka.IsInternalTopic(topic) || pattern == topic) {
				selected[topic] = i < len(included) // the exclusions come last, so they take precedence
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("no topic of the restore point matches %q", pattern)
		}
	}
	return slices.DeleteFunc(topics, func(topic string) bool { return !selected[topic] }), nil
}

func (o *options) printDirRestore(v any, zone *time.Location) {
	n, isNode := v.(rescue.RestoredNode)
	if o.JSON || !isNode {
		rescuerun.Print(o.Console, v)
		return
	}
	fmt.Fprintf(o.Env.Stdout, "restore point %d of %s: %s\nnode %d of cluster %s gets %s with %s\n", n.Point,
		human.FormatTime(n.TimeMs, zone), numFmt.Count(int64(n.Topics), "topic"), n.NodeID, n.ClusterID,
		numFmt.Count(int64(n.Partitions), "partition"), human.FormatBytes(n.SizeBytes))
}
