package consumer

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
)

// Records in a pipe's buffer count as accepted, so --max-messages is safer than a pipe to head.

// ShareConsoleTool is Kafka's ConsoleShareConsumer.
var ShareConsoleTool = cli.Tool{
	Name:  "kafka-console-share-consumer",
	Short: "Show and acknowledge records as a member of a share group",
	Run: func(ctx context.Context, env *cli.Env, args []string) int {
		return newShareConsumerOptions().run(ctx, env, args)
	},
	Options: func() *cli.Parser { return &newShareConsumerOptions().parser },
}

const (
	shareConsumerIntro = "This tool helps to read data from Kafka topics using share groups and outputs it to standard " +
		"output."
	shareConsumerName = "console-share-consumer" // default group id and client id
)

func newShareConsumerOptions() *consumerOptions {
	o := &consumerOptions{share: true}
	p := &o.parser
	o.addCommon("consumer-config", "Integer")
	o.addPosition(new(cli.Parser)) // throwaway parser: in a share group, the broker tracks the position
	o.group = p.Text("group", "share group id", "The share group to join; "+shareConsumerName+" by default. A new "+
		"group starts at the end of the topic, unless its config share.auto.offset.reset says otherwise.")
	o.skipOnError = p.Flag("reject-message-on-error", "Reject records that cannot be formatted instead of exiting.")
	o.reject = p.Flag("reject", "Reject the records instead of accepting them. They are not delivered again.")
	o.release = p.Flag("release", "Release the records instead of accepting them. They are delivered again, up to "+
		"the limit of deliveries.")
	return o
}

func (o *consumerOptions) checkShare() error {
	if !o.topic.Has() {
		return cli.Usagef("--topic is a required argument")
	}
	if err := cli.Require(o.bootstrap); err != nil {
		return err
	}
	if o.reject.Has() && o.release.Has() {
		return cli.Usagef("At most one of --reject and --release may be specified.")
	}
	return nil
}

// acknowledgement returns how the share consumer acknowledges the records that it has printed, or 0 if the tool is not
// the share consumer.
func (o *consumerOptions) acknowledgement() kgo.AckStatus {
	switch {
	case !o.share:
		return 0
	case o.reject.Has():
		return kgo.AckReject
	case o.release.Has():
		return kgo.AckRelease
	}
	return kgo.AckAccept
}
