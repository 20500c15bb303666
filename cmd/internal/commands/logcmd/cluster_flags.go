package logcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
)

// clusterHelp is part of the help of each command that calls addClusterFlags.
const clusterHelp = `With --bootstrap-server instead of DIR, the command reads a running Tidemark or Kafka cluster,
up to the high watermarks at its start. It needs Read permission on the topics, and joins no
group. If a topic or partition cannot be read, it reads the others and exits with 2.`

// clusterFlags select a running cluster instead of directories and buckets.
type clusterFlags struct {
	cmdflags.Client
	maxLateness *time.Duration // nil if not given
}

// notForClusters lists the flags that apply only to files, with advice.
var notForClusters = []struct{ flag, advice string }{
	{"config", "it takes a broker's settings; pass client settings as --command-config"},
	{"set", "the brokers apply the topic configs; put client settings in the file of --command-config"},
	{"history", "a cluster serves only its current history; to read another, specify the bucket instead"},
}

// addClusterFlags lets a subcommand take --bootstrap-server instead of its arguments.
func (o *options) addClusterFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.cluster.Bootstrap, "bootstrap-server", "",
		"read the running cluster at `HOST:PORT` instead of DIR; separate several with commas")
	c.Flags().StringVar(&o.cluster.File, "command-config", "", cli.ConfigFlagHelp)
	cmdflags.NoFiles(c, "bootstrap-server")
	c.Long += "\n\n" + clusterHelp
	if c.Flags().Lookup("to") != nil {
		o.addLatenessFlag(c)
	}
	c.Args = o.checkSource
}

func (o *options) readsCluster() bool { return o.cluster.Bootstrap != "" }

// checkSource requires either paths or a cluster, and rejects the flags that belong to the other.
func (o *options) checkSource(c *cobra.Command, args []string) error {
	if len(args) == 0 && !o.readsCluster() {
		if _, err := o.cluster.Settings(o.Env); err != nil && (o.cluster.File != "" || !errors.Is(err, cli.ErrNoAddress)) {
			return err
		}
	}
	if !o.readsCluster() {
		if o.cluster.File != "" && !c.Flags().Changed("decode") && !c.Flags().Changed("schemas") {
			return errors.New("--command-config needs --bootstrap-server or bootstrap.servers instead of a path; " +
				"pass the settings of a bucket as --config")
		}
		if err := requireDirs(c, args); err != nil {
			return fmt.Errorf("%w; for a running cluster, pass --bootstrap-server", err)
		}
		return nil
	}
	if len(args) > 0 {
		return fmt.Errorf("--bootstrap-server cannot be combined with the path %s: select the topics of a cluster "+
			"with --topic, and put quotes around a time that contains spaces", args[0])
	}
	for _, x := range notForClusters {
		if c.Flags().Changed(x.flag) {
			return fmt.Errorf("--%s cannot be combined with --bootstrap-server: %s", x.flag, x.advice)
		}
	}
	return nil
}
