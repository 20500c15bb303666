package logcmd

import (
	"github.com/spf13/cobra"

	"tidemark/internal/offline/repair"
)

const indexHelp = `Index writes a key index next to each segment that lacks an intact and current one. Without
--apply, it only prints how much it would read.

With a key index, --key-equals reads only the parts of a segment that can hold the key. It
takes about 4 bytes per record. A Tidemark broker maintains key indexes for the topics in
tidemark.key.index.topics. Use this command on Kafka's log directories, on backups, or to
index a topic once.

It reads each of these segments once and changes none of Kafka's files. Kafka ignores key
indexes, and you can delete them at any time. If a broker is running, its active segments
are skipped. The indexes of segments that no longer exist are removed.

With --json, it prints one object of type "indexed" per partition.`

const indexExample = `  tidemark log index --topic orders /var/lib/kafka
  tidemark log index --apply --topic orders /var/lib/kafka`

func indexCommand(o *options) *cobra.Command {
	return o.buildCommand(indexKind{name: "key index", verb: "index", past: "indexed", build: repair.IndexKeys},
		&cobra.Command{
			Use: "index DIR...", Short: "Build key indexes for fast searches by key (dry run without --apply)",
			Long: indexHelp, Example: indexExample,
		})
}
