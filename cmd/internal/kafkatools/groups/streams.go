package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
)

// StreamsResetTool is Kafka's StreamsResetter.
var StreamsResetTool = cli.Tool{
	Name:    "kafka-streams-application-reset",
	Short:   "Reset the offsets of a Kafka Streams application and delete its internal topics",
	Run:     cli.WithEscapedOutput(runStreamsReset),
	Options: func() *cli.Parser { return &newStreamsOptions().parser },
}

// streamsReset is one run of kafka-streams-application-reset.
type streamsReset struct {
	*streamsOptions
	client
	group         string
	topics        []cli.Topic // excludes the broker's internal topics
	skippedTopics bool        // a topic given on the command line does not exist
}

func runStreamsReset(ctx context.Context, env *cli.Env, args []string) int {
	s := &streamsReset{streamsOptions: newStreamsOptions(), client: client{env: env}}
	err := s.parse(env, args)
	if err == nil {
		err = s.connect()
	}
	if err == nil {
		defer s.admin.Close()
		err = s.run(ctx)
	}
	if err == nil && s.skippedTopics {
		return 1
	}
	return s.parser.Finish(env, err, func(f *cli.Failure) { fmt.Fprint(env.Stderr, "ERROR: "+f.String()+"\n"+f.Trace()) })
}

func (s *streamsReset) say(format string, args ...any) {
	fmt.Fprintf(s.env.Stdout, format+"\n", args...)
}

func (s *streamsReset) connect() (err error) {
	file := s.commandConfig
	if s.configFile.Has() {
		s.say("Option --config-file has been deprecated and will be removed in a future version. " +
			"Use --command-config instead.")
		file = s.configFile
	}
	var r cli.OptionReader
	s.group, s.settings = r.Text(s.application), r.Settings(s.env, s.bootstrap, file)
	if r.Err != nil {
		return r.Err
	}
	s.configName = file.GivenFile()
	s.needsAllOffsets = true
	s.admin, err = cli.NewAdmin(s.env, s.settings)
	return err
}

func (s *streamsReset) run(ctx context.Context) error {
	if err := s.requireNoMembers(ctx); err != nil {
		return err
	}
	topics, err := s.admin.Topics(ctx)
	if err != nil {
		return cli.ExecutionFailure(err)
	}
	s.topics = slices.DeleteFunc(topics, func(t cli.Topic) bool { return t.IsInternal || t.Topic == nil })
	cli.HashOrder(s.topics, 0, func(t cli.Topic) string { return *t.Topic })
	if s.dryRun.Has() {
		s.say("----Dry run displays the actions which will be performed when running Streams Reset Tool----")
	}
	if err := s.resetOffsets(ctx); err != nil {
		return err
	}
	return s.deleteInternalTopics(ctx)
}

// deleteInternalTopics deletes the topics that are named like internal topics of the application, except its input and
// intermediate topics. --internal-topics can only select a subset of them.
func (s *streamsReset) deleteInternalTopics(ctx context.Context) error {
	var names []string
	userTopics := slices.Concat(s.input.Values(), s.intermediate.Values())
	for _, t := range s.topics {
		name := *t.Topic
		if namedAsInternal(name, s.group) && !slices.Contains(userTopics, name) {
			names = append(names, name)
		}
	}
	if slices.ContainsFunc(s.internal.Values(), func(name string) bool { return !slices.Contains(names, name) }) {
		return cli.BadArgument("Invalid topic specified in the --internal-topics option. Ensure that the topics specified " +
			"are all internal topics. Do a dry run without the --internal-topics option to see the list of all internal " +
			"topics that can be deleted.")
	}
	source := "inferred"
	if s.internal.Has() {
		source, names = "specified", s.internal.Values()
	}
	s.say("Deleting %s internal topics [%s]", source, strings.Join(names, ", "))
	if !s.dryRun.Has() && len(names) > 0 {
		if err := s.deleteTopics(ctx, names); err != nil {
			return err
		}
	}
	s.say("Done.")
	return nil
}

func (s *streamsReset) deleteTopics(ctx context.Context, names []string) error {
	outcomes, err := s.sendDeleteTopics(ctx, names)
	if err != nil {
		return cli.ExecutionFailure(err)
	}
	for _, t := range outcomes {
		if rejected := cli.ExecutionFailure(groupFailure(t.ErrorCode, t.ErrorMessage)); rejected != nil {
			fmt.Fprintf(s.env.Stderr, "ERROR: deleting topic %s\n%s", cli.OrNull(t.Topic), cli.AsFailure(rejected).Trace())
			err = cli.Fail(classRuntime, "Encountered an error deleting one or more topics")
		}
	}
	return err
}
