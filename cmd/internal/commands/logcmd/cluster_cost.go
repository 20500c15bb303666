package logcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
)

func (o *options) addLatenessFlag(c *cobra.Command) {
	c.Flags().Func("max-lateness",
		"on Kafka, stop at a record that is this `DURATION` later than --to; the result is then partial",
		func(text string) error {
			lateness, err := time.ParseDuration(text)
			if err != nil || lateness < 0 {
				return errors.New("specify a duration such as 0s, 10m or 24h")
			}
			o.cluster.maxLateness = &lateness
			return nil
		})
	cmdflags.NoFiles(c, "max-lateness")
}

// announceCost tells the user if a search of a cluster may read much more than it returns.
func (o *options) announceCost(in input, wanted inspect.CatOptions) {
	if !o.readsCluster() {
		return
	}
	if len(o.topics) == 0 && in.targets[0].Topic != in.targets[len(in.targets)-1].Topic {
		fmt.Fprintf(o.Env.Stderr, "note: without --topic, this reads all topics of the cluster (%s)\n",
			numFmt.Count(int64(len(in.targets)), "partition"))
	}
	if o.cluster.maxLateness != nil && wanted.ToTime == nil {
		o.WarnOfInput("--max-lateness has no effect without a time in --to")
	}
	if wanted.Empty() && wanted.ToTime == nil {
		return
	}
	advice := "to read less, narrow it with --from or --partition"
	if wanted.ToTime != nil && o.cluster.maxLateness == nil {
		advice = "to stop soon after --to, pass --max-lateness, such as --max-lateness 1h"
	}
	o.live.OnLargeScan(func(bytes int64) {
		fmt.Fprintf(o.Env.Stderr, "note: the brokers cannot apply this filter, so the scan may transfer roughly %s or "+
			"more; %s\n", human.FormatBytes(bytes), advice)
	})
}
