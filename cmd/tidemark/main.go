// Command tidemark is the broker and its command lines in one binary: one file per
// subcommand. The kafka-* subcommands are copies of Kafka's own tools, with the same
// options, output and exit status; a link to the binary with the name of such a tool,
// with or without ".sh", behaves as that tool.
package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/admin"
	"tidemark/cmd/internal/kafkatools/configs"
	"tidemark/cmd/internal/kafkatools/consumer"
	"tidemark/cmd/internal/kafkatools/dumplog"
	"tidemark/cmd/internal/kafkatools/groups"
	"tidemark/cmd/internal/kafkatools/producer"
	"tidemark/cmd/internal/kafkatools/storage"
	"tidemark/cmd/internal/kafkatools/topics"
	"tidemark/cmd/internal/kafkatools/transactions"
)

// tools are all of Kafka's command lines that the binary knows.
var tools = []cli.Tool{
	topics.Tool, configs.Tool, groups.Tool, admin.GetOffsetsTool, producer.ConsoleTool, consumer.ConsoleTool, dumplog.Tool,
	transactions.Tool, admin.DeleteRecordsTool, admin.LogDirsTool, admin.LeaderElectionTool, admin.QuorumTool,
	producer.PerfTool, consumer.PerfTool, admin.APIVersionsTool, admin.ClusterTool, storage.Tool,
}

func main() {
	env := &cli.Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Now: time.Now}
	os.Exit(run(context.Background(), env, os.Args))
}

// run is the program without the process around it; args[0] is the name it was called by.
func run(ctx context.Context, env *cli.Env, args []string) int {
	if t := toolNamed(strings.TrimSuffix(filepath.Base(args[0]), ".sh")); t != nil {
		return t.Run(ctx, env, args[1:])
	}
	if len(args) > 1 {
		if t := toolNamed(args[1]); t != nil {
			return t.Run(ctx, env, args[2:])
		}
	}
	root := rootCommand(env)
	root.SetArgs(args[1:])
	return exitStatus(env, root.ExecuteContext(ctx))
}

func toolNamed(name string) *cli.Tool {
	for i := range tools {
		if tools[i].Name == name {
			return &tools[i]
		}
	}
	return nil
}

// rootCommand lists every subcommand. The broker's own (serve, log) are added here.
func rootCommand(env *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:           "tidemark",
		Short:         "A Kafka log broker that works in Kafka's own log directories",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	addVersionFlag(root)
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	root.AddCommand(serveCommand(env), versionCommand(env), installToolsCommand(env), manCommand(env), logCommand(env))
	for _, t := range tools {
		root.AddCommand(toolCommand(t))
	}
	return root
}
