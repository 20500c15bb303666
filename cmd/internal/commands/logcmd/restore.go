package logcmd

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/config/provider"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/rescue"
	"tidemark/internal/storage/tier"
)

const restoreHelp = `Restore creates a single node from a tiered storage bucket, for disaster recovery after the
cluster that wrote it is lost. It downloads no records and never writes to the bucket.
Tidemark, or Kafka with Aiven's plugin, can start on DIR, serve the old records and accept new
ones. Without --apply, it only prints what it would do.

BUCKET is s3://BUCKET/PREFIX, or a directory of such objects. DIR must be new or empty.
Restore writes a server.properties there, which is --config adapted to a single node. If the
command is interrupted, run it again; brokers refuse to start on DIR until it has finished.

Topics keep their ids. Their partition counts and configs come from the catalog that Tidemark
keeps in the bucket. If the catalog does not record a topic's retention, the topic gets
unlimited retention. Use --set to change a config for all topics.

Records that were never uploaded are lost, and their offsets will be reused. Transactions that
are open at the end of the log are aborted. A bucket does not contain compacted topics,
committed offsets, users or ACLs.

The new node deletes objects from the bucket as the old cluster did, so the two must never
both run. With --apply, you are asked to confirm that, unless you pass --old-cluster-is-gone.
To test a restore while the cluster is running, pass --rehearse instead. The new node then
reads the bucket but never changes it.

If the bucket holds divergent histories of a partition, for example after an unclean leader
election, the command lists them, and --apply requires --history. The node never deletes the
segments of the other histories.

With --json, it prints objects of type "configChange", "restoredTopic", "restored", "action"
and "warning", and a "summary".` + rescueExit

const restoreExample = `  tidemark log restore --config server.properties s3://my-bucket/kafka /var/lib/tidemark
  tidemark log restore --apply --old-cluster-is-gone s3://my-bucket/kafka /var/lib/tidemark
  tidemark log restore --apply --rehearse s3://my-bucket/kafka /var/tmp/rehearsal
  tidemark log restore --apply --topic orders --set retention.ms=-1 /mnt/bucket /var/lib/tidemark`

func restoreCommand(o *options) *cobra.Command {
	var to rescue.RestoreOptions
	var apply, gone bool
	c := &cobra.Command{
		Use: "restore BUCKET DIR", Short: "Restore a node from tiered storage (dry run without --apply)",
		Long: restoreHelp, Example: restoreExample, PreRunE: cmdflags.RejectEmpty("topic", "config", "cluster-id"),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return errors.New("specify a bucket and a new directory: tidemark log restore s3://BUCKET/PREFIX DIR")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if gone && to.Rehearse {
				return errors.New("pass either --rehearse or --old-cluster-is-gone")
			}
			to.Confirm = o.confirmGone
			if gone {
				to.Confirm = func() error { return nil }
			}
			return o.restore(c.Context(), args[0], args[1], to, apply)
		},
	}
	f := c.Flags()
	f.BoolVar(&apply, "apply", false, "restore the node")
	f.BoolVar(&gone, "old-cluster-is-gone", false, "confirm that no broker of the old cluster will use the bucket again")
	f.BoolVar(&to.Rehearse, "rehearse", false, "never change the bucket, so that the old cluster can keep running")
	f.BoolVar(&to.KeepDeleted, "keep-deleted", false, "also restore the segments below the log start offset")
	f.StringVar(&to.ClusterID, "cluster-id", "", "the cluster `ID` of the node (default: a new one)")
	cmdflags.NoFiles(c, "cluster-id")
	return c
}

func (o *options) restore(ctx context.Context, address, dir string, to rescue.RestoreOptions, apply bool) (err error) {
	if to.To, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := cmdflags.CheckLogDirName(dir); err != nil {
		return err
	}
	if err := cmp.Or(o.findRestored(ctx, address, &to), o.readRestoredServer(&to)); err != nil {
		return err
	}
	to.Patterns = o.topics
	to.Random = rand.Reader
	to.History = o.history
	to.Hostname, _ = os.Hostname()
	o.config.ForgetFile() // the file may configure only a controller, or only object storage
	done := false
	err = o.rescue(nil, apply, "", func(r rescue.Options) (*rescue.Summary, error) {
		summary, err := rescue.Restore(ctx, r, to)
		done = apply && err == nil
		return summary, err
	})
	if done && !o.JSON {
		fmt.Fprintf(o.Env.Stdout, "Check the listeners in the settings, and start the node:\n  tidemark serve --config %s\n",
			shell.Quote(filepath.Join(to.To, rescue.ServerFile)))
	}
	return err
}

// findRestored sets the object store and the topic filter in the restore options.
func (o *options) findRestored(ctx context.Context, address string, to *rescue.RestoreOptions) error {
	if !o.IsBucket(address) {
		return fmt.Errorf("%s is not a bucket: specify s3://BUCKET/PREFIX, or the parent of the TOPIC-ID directories",
			address)
	}
	location, err := o.openBucket(ctx, address)
	if err != nil {
		return err
	}
	if len(o.parts) > 0 || !location.AllPartitions() {
		return errors.New("log restore works on entire topics: do not specify a partition")
	}
	to.Store, to.StoreSettings = location.Store, withEnvironment(location.Settings)
	if to.Wanted, err = o.topicsOf(location); err == nil && location.Settings.Root != "" {
		to.StoreSettings.Root, err = filepath.Abs(location.Settings.Root)
	}
	return err
}

// withEnvironment adds the region and endpoint from the AWS_ variables, because the node may start without them.
func withEnvironment(s tier.Settings) tier.Settings {
	s.S3.Region = cmp.Or(s.S3.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), "us-east-1")
	s.S3.Endpoint = cmp.Or(s.S3.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	return s
}

func (o *options) readRestoredServer(to *rescue.RestoreOptions) (err error) {
	if to.Configs, err = cmdflags.ParseSet(o.config.Set); err != nil {
		return err
	}
	for key := range to.Configs {
		cli.SuggestTopicConfig(o.Env, key)
	}
	o.config.Set = nil // --set must not apply to __remote_log_metadata
	if to.Server.Written, err = o.config.Properties(); err != nil || o.config.File == "" {
		return err
	}
	if to.Server.Values, err = provider.Resolve(to.Server.Written, provider.LocalSystem()); err != nil {
		return fmt.Errorf("%s: %w", o.config.File, err)
	}
	return nil
}

// confirmGone asks the user to confirm that the old cluster will never run again.
func (o *options) confirmGone() error {
	const risk = "two clusters that share a key prefix delete each other's objects"
	if o.JSON || !cli.IsTerminal(o.Env.Stdin) {
		return errors.New("nothing was written: " + risk + ", so confirm with --old-cluster-is-gone that no broker of " +
			"the old cluster will run again, or pass --rehearse")
	}
	fmt.Fprintf(o.Env.Stderr, "Warning: %s. Type yes to confirm that the old cluster will never run again: ", risk)
	answer, _ := bufio.NewReader(o.Env.Stdin).ReadString('\n') // anything but "yes" cancels
	if strings.TrimSpace(answer) != "yes" {
		return errors.New("nothing was written")
	}
	return nil
}

func (o *options) printRestoredTopic(t rescue.RestoredTopic, zone *time.Location) {
	w := o.Env.Stdout
	fmt.Fprintf(w, "topic %s, id %s: %s\n", t.Topic, t.TopicID, numFmt.Count(int64(len(t.Partitions)), "partition"))
	o.printConfigs(t.Configs)
	for _, p := range t.Partitions {
		if p.Segments == 0 {
			fmt.Fprintf(w, "  %s-%d: no records, ends at offset %d\n", t.Topic, p.Partition, p.EndOffset)
			continue
		}
		fmt.Fprintf(w, "  %s-%d: from offset %d, ends at offset %d; %s, %s, up to %s\n", t.Topic, p.Partition, p.StartOffset,
			p.EndOffset, numFmt.Count(int64(p.Segments), "segment"), human.FormatBytes(p.SizeBytes),
			human.FormatTime(p.LargestTimestamp, zone))
	}
}

func (o *options) printRestored(r rescue.RestoreResult) {
	fmt.Fprintf(o.Env.Stdout, "node %d of cluster %s gets %s with %s; their %s stay in the bucket\n", r.NodeID,
		r.ClusterID, numFmt.Count(int64(r.Topics), "topic"), numFmt.Count(int64(r.Partitions), "partition"),
		human.FormatBytes(r.SizeBytes))
}
