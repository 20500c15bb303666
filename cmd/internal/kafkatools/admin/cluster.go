package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/human"
)

// ClusterTool is Kafka's ClusterTool.
var ClusterTool = cli.Tool{
	Name:    "kafka-cluster",
	Short:   "Show the id and the nodes of a cluster",
	Run:     runCluster,
	Options: clusterParser.Options,
}

var clusterParser = argparse.Parser{
	Program:    "kafka-cluster",
	About:      "The Kafka cluster tool.",
	HelpStatus: 1,
	Commands: []argparse.Command{
		{Name: "cluster-id", Help: "Print the id of the cluster.", Args: clusterOptions()},
		{Name: "unregister", Help: "Remove a broker from the cluster.", Args: clusterOptions(
			argparse.Option{Name: "--id", Letter: "-i", Kind: argparse.Integer, Required: true, Help: "The broker to remove."})},
		{Name: "unregister-controller", Help: "Unregister a controller that has left the cluster.", Args: clusterOptions(
			argparse.Option{Name: "--id", Letter: "-i", Kind: argparse.Integer, Required: true, Help: "Its node.id."})},
		{Name: "list-endpoints", Help: "List the addresses of the brokers or controllers.", Args: clusterOptions(
			argparse.Option{Name: "--include-fenced-brokers", Flag: true, Help: "List fenced brokers too."})},
	},
}

func clusterOptions(more ...argparse.Option) []argparse.Option {
	return slices.Concat([]argparse.Option{
		{Name: "--bootstrap-server", Letter: "-b", Exclusive: true, Required: true, Help: "Brokers to connect to."},
		{Name: "--bootstrap-controller", Letter: "-C", Exclusive: true, Required: true, Help: "Controllers to connect to."},
		{Name: "--config", Help: "Deprecated name of --command-config."},
		{Name: "--command-config", Letter: "-c", Help: "File with settings for the client."},
	}, more)
}

func runCluster(ctx context.Context, env *cli.Env, args []string) int {
	command, values, status := clusterParser.Parse(env, args)
	if command == nil {
		return status
	}
	return finish(env, cluster(ctx, env, command.Name, values))
}

func cluster(ctx context.Context, env *cli.Env, command string, values argparse.Values) error {
	settings, err := clusterSettings(env, values)
	if err != nil {
		return err
	}
	admin, err := cli.NewAdmin(env, settings)
	if err != nil {
		return err
	}
	defer admin.Close()
	id, _ := values.Number("--id")
	switch command {
	case "unregister":
		return unregister(ctx, env, admin, settings, int32(id))
	case "unregister-controller":
		return unregisterController(ctx, env, admin, int32(id))
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = values.Has("--include-fenced-brokers")
	viaControllers := values.Has("--bootstrap-controller")
	if viaControllers && request.IncludeFencedBrokers {
		return cli.BadArgument("The option --include-fenced-brokers is only supported with --bootstrap-server option")
	}
	response, err := cli.Send[*kmsg.DescribeClusterResponse](ctx, admin, "listNodes", request)
	if err != nil {
		return cli.ExecutionFailure(err)
	}
	if f := cli.APIFailure(response.ErrorCode, response.ErrorMessage); f != nil {
		return cli.ExecutionFailure(f)
	}
	if command == "cluster-id" {
		fmt.Fprintln(env.Stdout, "Cluster ID: "+response.ClusterID)
	} else {
		printEndpoints(env, response.Brokers, viaControllers)
	}
	return nil
}

func clusterSettings(env *cli.Env, values argparse.Values) (cli.Properties, error) {
	file, given := values.Text("--command-config")
	if values.Has("--config") {
		if given {
			return nil, cli.Fail("net.sourceforge.argparse4j.inf.ArgumentParserException",
				"--config and --command-config cannot be specified together.")
		}
		fmt.Fprintln(env.Stdout, "Option --config has been deprecated and will be removed in a future version. "+
			"Use --command-config instead.")
		file, given = values.Text("--config")
	}
	return bootstrapSettings(env, file, given, values)
}

// printEndpoints prints the table of list-endpoints. If the nodes are controllers, it omits the STATE column.
func printEndpoints(env *cli.Env, nodes []kmsg.DescribeClusterResponseBroker, controllers bool) {
	cli.HashOrderBy(nodes, 0, func(n kmsg.DescribeClusterResponseBroker) uint32 { return uint32(n.NodeID) })
	hostWidth, rackWidth := 0, 0
	for _, n := range nodes {
		hostWidth = max(hostWidth, len(n.Host))
		if n.Rack != nil {
			rackWidth = max(rackWidth, len(*n.Rack))
		}
	}
	rackWidth = cmp.Or(rackWidth, 10)
	row := func(id, host, port, rack any, state, kind string) {
		fmt.Fprintf(env.Stdout, "%-10v %-*v %-10v %-*v ", id, hostWidth, host, port, rackWidth, rack)
		if !controllers {
			fmt.Fprintf(env.Stdout, "%-10s ", state)
		}
		fmt.Fprintf(env.Stdout, "%-15s\n", kind)
	}
	row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE")
	for _, n := range nodes {
		state, kind := "unfenced", "broker"
		if n.IsFenced {
			state = "fenced"
		}
		if controllers {
			kind = "controller"
		}
		row(n.NodeID, n.Host, n.Port, cli.OrNull(n.Rack), state, kind)
	}
}

func unregister(ctx context.Context, env *cli.Env, admin *cli.Admin, settings cli.Properties, id int32) error {
	// Fetch the metadata first. Afterwards it omits the broker, which may also be the bootstrap server.
	before := admin.MetadataForAdvice(ctx)
	request := kmsg.NewPtrUnregisterBrokerRequest()
	request.BrokerID = id
	response, err := cli.Send[*kmsg.UnregisterBrokerResponse](ctx, admin, "unregisterBroker", request)
	if isUnsupported(err) {
		fmt.Fprintln(env.Stdout, "The target cluster does not support the broker unregistration API.")
		return &cli.Exit{Code: 1}
	}
	if err != nil {
		return cli.ExecutionFailure(err)
	}
	if f := cli.APIFailure(response.ErrorCode, response.ErrorMessage); f != nil {
		admin.LogError(fmt.Sprintf("Unregister broker request for broker ID %d failed: %s", id, f.Message))
		return cli.ExecutionFailure(f)
	}
	fmt.Fprintf(env.Stdout, "Broker %d is no longer registered.\n", id)
	adviseAfterUnregister(env, settings, before, id)
	return nil
}

// adviseAfterUnregister warns if the broker was still running or still held replicas. before is the metadata from
// before the broker was unregistered, or nil if it could not be fetched.
func adviseAfterUnregister(env *cli.Env, settings cli.Properties, before *kmsg.MetadataResponse, id int32) {
	decommission := settings.Command("cluster decommission").Flag("--broker", id)
	if before == nil {
		env.Advise("could not check whether broker %d still holds replicas; to find out, run: %s", id, decommission)
		return
	}
	if slices.ContainsFunc(before.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
		env.Advise("broker %d was still running: if you unregistered it by mistake, restart it to register it again", id)
	}
	var held, offline []string
	for _, t := range before.Topics {
		for _, p := range t.Partitions {
			if !slices.Contains(p.Replicas, id) {
				continue
			}
			name := fmt.Sprintf("%s-%d", cli.OrNull(t.Topic), p.Partition)
			held = append(held, name)
			if !slices.ContainsFunc(p.ISR, func(other int32) bool { return other != id }) {
				offline = append(offline, name)
			}
		}
	}
	slices.Sort(held)
	slices.Sort(offline)
	if held != nil {
		env.Advise("broker %d still holds %s (%s); to move its replicas, run: %s", id,
			human.TerminalStyle.Count(int64(len(held)), "replica"), human.List(held), decommission)
	}
	if offline != nil {
		env.Advise("restart broker %d first, because these partitions have no other in-sync replica and are offline: %s",
			id, human.List(offline))
	}
}

func unregisterController(ctx context.Context, env *cli.Env, admin *cli.Admin, id int32) error {
	switch err := sendUnregisterController(ctx, env, admin, id); {
	case isUnsupported(err):
		fmt.Fprintln(env.Stdout, "The target cluster does not support the controller unregistration API.")
		return &cli.Exit{Code: 1}
	case err != nil:
		return cli.ExecutionFailure(err)
	default:
		fmt.Fprintf(env.Stdout, "Controller %d is no longer registered.\n", id)
	}
	return nil
}

func sendUnregisterController(ctx context.Context, env *cli.Env, admin *cli.Admin, id int32) error {
	request := &kmsg.UnregisterControllerRequest{ControllerID: id}
	response, err := cli.Send[*kmsg.UnregisterControllerResponse](ctx, admin, "unregisterController", request)
	if err == nil {
		if f := cli.APIFailure(response.ErrorCode, response.ErrorMessage); f != nil {
			admin.LogError(fmt.Sprintf("Unregister controller request for controller ID %d failed: %s", id, f.Message))
			err = f
		}
	}
	if isUnsupported(err) {
		env.Advise("this needs metadata.version 4.4-IV2, at which Kafka 4.3 and older can no longer run")
	}
	return err
}
