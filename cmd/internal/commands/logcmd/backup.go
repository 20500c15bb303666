package logcmd

import (
	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

const backupHelp = `These commands back up a running Tidemark or Kafka cluster to the directory BACKUP, and restore
a cluster or a topic. Each run of create copies the new records and adds a restore point.

A restore point holds exactly the transactions that were committed at one instant, with every
record at its original offset. It also holds committed offsets, configs, ACLs, quotas and
users, so protect BACKUP like a log directory.

With --json, each line of output is one JSON object with a field "type".

Exit status: 0 success; 1 something is omitted or damaged, and the output names it; 2 the
command failed.`

const backupExample = `  tidemark backup create --bootstrap-server kafka1:9092 --keep 720h /backup
  tidemark backup list /backup
  tidemark backup verify /backup
  tidemark backup restore --apply --time "yesterday 14:29" /backup /var/lib/tidemark`

// BackupCommand returns "tidemark backup" with its subcommands. They print their own errors and return a [cli.Exit].
func BackupCommand(env *cli.Env) *cobra.Command {
	o := newOptions(env)
	c := o.parentCommand(&cobra.Command{
		Use: "backup COMMAND BACKUP", Short: "Back up a running Tidemark or Kafka cluster, and restore it",
		Long: backupHelp, Example: backupExample,
	})
	for _, add := range []func(*options) *cobra.Command{
		backupCreateCommand, backupListCommand, backupVerifyCommand, backupRestoreCommand,
	} {
		sub := add(o)
		sub.Args, sub.RunE = o.printingErrors(sub.Args), o.printingErrors(sub.RunE)
		c.AddCommand(sub)
	}
	return c
}
