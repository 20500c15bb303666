package logcmd

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/target"
)

const cutHelp = `Cut removes individual records from the logs of a stopped broker, such as a poison pill that
breaks consumers, or all records with one person's key. Without --apply, it only lists them.
With both --offset and --key, a record must match both. The search reads each segment once,
and stops if it finds corruption.

Keys that were written with a schema registry need --decode, which works as in "tidemark log
cat". Then --key takes the key's JSON as cat prints it, or the only value in it: customer-17
matches "customer-17" and {"id":"customer-17"}. Lines that start with "left:" report keys that
could not be compared, keys with more fields than you specified, and keys that only look
like --key when printed, such as 0x00c8. For these, cut prints the --key-base64 value that
removes them.

All other records keep their offsets, and consumers skip the gaps as in a compacted topic. The
log end offset, compression, producer sequence numbers and transactions are preserved. In a
cluster, run the command on every replica. If it is interrupted, run it again.

With --key, it erases: no copy is kept, so it cannot be undone. It also removes the records
from cut-* files and -delete directories. A "left:" line names each place that may still have
them, such as other replicas; with --fail-if-partial=false, other brokers are only a warning.
With only --offset, each original segment is kept as a cut-* file in its partition directory.

With --json, it prints objects of type "removed", "action" and "warning", and a "summary".` + rescueExit

const cutExample = `  tidemark log cut --offset 4711 /var/lib/kafka/orders-3
  tidemark log cut --apply --offset 4711,4800-4810 /var/lib/kafka/orders-3
  tidemark log cut --apply --key customer-17 --topic 'orders*' /var/lib/kafka
  tidemark log cut --apply --decode --key '{"shop":3,"customer":17}' /var/lib/kafka`

type cutFlags struct {
	offsets, keys, encodedKeys []string
	apply, noBroker, plainKeys bool
	eachBroker                 bool
	decodeFlags
}

func cutCommand(o *options) *cobra.Command {
	var f cutFlags
	c := &cobra.Command{
		Use: "cut DIR...", Short: "Remove records by offset or key (dry run without --apply)",
		Long: cutHelp, Example: cutExample, PreRunE: cmdflags.RejectEmpty("topic", "offset", "key", "schemas"),
		RunE: func(c *cobra.Command, args []string) error {
			partial := c.Flag("fail-if-partial")
			f.eachBroker = partial.Changed && partial.Value.String() == "false"
			return o.cut(c.Context(), args, f)
		},
	}
	c.Flags().BoolVar(&f.apply, "apply", false, "make the changes")
	c.Flags().StringSliceVar(&f.offsets, "offset", nil, "the records at these `OFFSETS` of one partition, such as 7,20-25")
	c.Flags().StringArrayVar(&f.keys, "key", nil, "the records with exactly this `KEY`; may be repeated")
	c.Flags().StringArrayVar(&f.encodedKeys, "key-base64", nil, "like --key, for a binary or empty `KEY` in Base64")
	c.Flags().BoolVar(&f.noBroker, "no-broker", false, "allow partitions outside a log directory if no broker uses them")
	c.Flags().BoolVar(&f.plainKeys, "plain-keys", false, "assume that keys have no schema, even with a leading zero byte")
	f.addTo(c)
	return c
}

func (f cutFlags) selection() (which rescue.CutOptions, err error) {
	which.NoBroker, which.PlainKeys, which.EachBroker = f.noBroker, f.plainKeys, f.eachBroker
	for _, item := range f.offsets {
		first, last, ok := parseRange(item, 64)
		if !ok {
			return which, fmt.Errorf("--offset %q: specify offsets or ranges, such as 7,20-25", item)
		}
		which.Offsets = append(which.Offsets, [2]int64{first, last})
	}
	for _, key := range f.keys {
		which.Keys = append(which.Keys, []byte(key))
		which.Lookalikes = append(which.Lookalikes, inspect.KeysPrintedAs(key)...)
	}
	for _, text := range f.encodedKeys {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return which, fmt.Errorf("--key-base64: %w", err)
		}
		which.Keys = append(which.Keys, key)
	}
	return which, nil
}

func (o *options) cut(ctx context.Context, args []string, f cutFlags) error {
	which, err := f.selection()
	if err != nil {
		return err
	}
	var in input
	if in.settings, err = o.config.Settings(o.Env, o.FS); err != nil {
		return err
	}
	found, err := o.resolveFiles(args)
	if err != nil {
		return err
	}
	o.omitAbsent(args, found, in.settings)
	if len(which.Keys) > 0 {
		which.Absent = in.settings.OmittedPartitions(target.Selection{Found: found, LogDirs: target.LogDirs(o.FS, args),
			Topic: o.topics.Selects, Partition: o.wantedNumber})
	}
	if len(which.Keys) > 0 && len(which.Offsets) == 0 {
		if found, err = rescue.WithDeletedDirs(o.FS, args, found); err != nil {
			return err
		}
	}
	if in.targets, err = o.filter(found, args); err != nil {
		return err
	}
	if which.Schemas, err = o.loadSchemas(f.decodeFlags, args, in); err != nil {
		return err
	}
	err = o.rescue(args, f.apply, "no record matches", func(r rescue.Options) (*rescue.Summary, error) {
		in.zone = r.Zone
		if err := o.checkCutOffsets(in, strings.Join(f.offsets, ","), which.Offsets); err != nil {
			return nil, err
		}
		return rescue.Cut(ctx, in.targets, r, which)
	})
	if failure := which.Schemas.Err(); failure != nil {
		return failure
	}
	return err
}

// groupedNumber matches a number with thousands separators, unless it could be a list of three-digit offsets.
var groupedNumber = cli.LazyRegexp(`(^|-)[1-9]\d?(,\d{3})+($|-)|,0\d\d`)

func (o *options) checkCutOffsets(in input, text string, ranges [][2]int64) error {
	if groupedNumber().MatchString(text) {
		o.WarnOfInput("--offset " + text + " is read as a list; if the commas separate thousands, leave them out")
	}
	for _, r := range ranges {
		if err := o.checkOffset(in, "--offset", r[1], "look up its offset with log find --time"); err != nil {
			return err
		}
	}
	return nil
}
