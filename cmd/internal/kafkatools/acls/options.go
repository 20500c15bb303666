package acls

import (
	"cmp"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/security/auth"
)

const patternTypes = "ANY|MATCH|LITERAL|PREFIXED"

type options struct {
	parser                                    cli.Parser
	server, controller, commandFile           *cli.Option
	add, remove, list, force, principal       *cli.Option
	topic, group, cluster, transactionalID    *cli.Option
	token, user, patternType                  *cli.Option
	allowed, allowHost, denied, denyHost      *cli.Option
	operation, producer, consumer, idempotent *cli.Option
}

func newOptions() *options {
	o := &options{}
	p := &o.parser
	text := func(name, help string) *cli.Option { return p.Text(name, name, help) }
	optional := func(name, help string) *cli.Option {
		return p.Add(cli.Option{Name: name, ArgName: name, Arity: cli.OptionalArg, Help: help})
	}
	p.AddHelp()
	o.server = p.Text("bootstrap-server", "server to connect to", "Brokers to connect to.")
	o.controller = p.Text("bootstrap-controller", "controller to connect to", "Controllers to connect to instead.")
	o.commandFile = optional("command-config", "File with settings for the client.")

	o.add = p.Flag("add", "Add ACLs.")
	o.remove = p.Flag("remove", "Remove ACLs. Without a principal, remove all ACLs of the resources.")
	o.list = p.Flag("list", "List the ACLs of the given resources, or all ACLs.")
	o.force = p.Flag("force", "Remove without asking.")
	o.principal = optional("principal", "With --list: only the ACLs of this principal. May be repeated.")

	o.topic = text("topic", "A topic, or '*' for all.")
	o.group = text("group", "A group, or '*' for all.")
	o.cluster = p.Flag("cluster", "The cluster itself.")
	o.transactionalID = text("transactional-id", "A transactional id, or '*' for all.")
	o.token = text("delegation-token", "The id of a delegation token, or '*' for all.")
	o.user = text("user-principal", "The owner of delegation tokens, such as User:bob.")
	o.patternType = p.Add(cli.Option{Name: "resource-pattern-type", Arity: cli.RequiredArg, Type: patternTypes,
		Default: "LITERAL", Help: "Whether names are literal or prefixed. With --list and --remove, any selects both, " +
			"and match selects every ACL that applies to the name, including wildcards and shorter prefixes."})

	o.allowed = text("allow-principal", "Who is allowed, such as User:alice, or User:'*' for all.")
	o.allowHost = text("allow-host", "The IP address for --allow-principal. The default is '*', every address.")
	o.denied = text("deny-principal", "Who is denied, even if another ACL allows the operation.")
	o.denyHost = text("deny-host", "The IP address for --deny-principal. The default is '*', every address.")
	o.operation = p.Add(cli.Option{Name: "operation", Arity: cli.RequiredArg, Default: "All",
		Help: "What is allowed or denied. Operations are:\n" + cli.NameList(operationNames)})
	o.producer = p.Flag("producer", "Producer permissions: Write, Describe and Create on the topics, and Write and "+
		"Describe on the transactional ids.")
	o.consumer = p.Flag("consumer", "Consumer permissions: Read and Describe on the topics, and Read on the groups.")
	o.idempotent = p.Flag("idempotent", "With --producer: also IdempotentWrite on the cluster.")
	return o
}

// parse parses the command line and rejects invalid combinations of options, in the same order as Kafka's tool.
func (o *options) parse(env *cli.Env, args []string) error {
	if err := o.parser.ParseWithDefaults(env, args); err != nil {
		return cli.Usagef("%s", err)
	}
	actions := slices.DeleteFunc([]*cli.Option{o.add, o.remove, o.list}, func(a *cli.Option) bool { return !a.Has() })
	hasProducerResource := o.cluster.Has() || o.transactionalID.Has()
	wrongConsumerResources := !o.topic.Has() || !o.group.Has() || hasProducerResource && !o.producer.Has()
	return cmp.Or(
		o.parser.HelpOrVersion(env, "This tool helps to manage acls on kafka."),
		usageErrorIf(o.server.Has() && o.controller.Has(),
			"Only one of --bootstrap-server or --bootstrap-controller must be specified"),
		usageErrorIf(!o.server.Has() && !o.controller.Has(),
			"One of --bootstrap-server or --bootstrap-controller must be specified"),
		usageErrorIf(len(actions) != 1, "Command must include exactly one action: --list, --add, --remove. "),
		cli.Forbid(o.list, o.producer, o.consumer, o.allowHost, o.allowed, o.denyHost, o.denied),
		cli.Forbid(o.producer, o.operation, o.denied, o.denyHost),
		cli.Forbid(o.consumer, o.operation, o.denied, o.denyHost),
		usageErrorIf(o.principal.Has() && !o.list.Has(), "The --principal option is only available if --list is set"),
		usageErrorIf(o.producer.Has() && !o.topic.Has(), "With --producer you must specify a --topic"),
		usageErrorIf(o.idempotent.Has() && !o.producer.Has(),
			"The --idempotent option is only available if --producer is set"),
		usageErrorIf(o.consumer.Has() && wrongConsumerResources,
			"With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option "+
				"should be specified."))
}

func usageErrorIf(wrong bool, message string) error {
	if wrong {
		return &cli.UsageError{Message: message}
	}
	return nil
}

// checkIgnoredOptions rejects a change with an option that Kafka's tool ignores, because the change would then affect
// other ACLs than the user meant. For --list it only warns.
func (o *options) checkIgnoredOptions(env *cli.Env, kind auth.PatternType) error {
	var text string
	switch {
	case o.allowHost.Has() && !o.allowed.Has():
		text = "--allow-host has no effect without --allow-principal. To limit a --deny-principal to a host, use --deny-host."
	case o.denyHost.Has() && !o.denied.Has():
		text = "--deny-host has no effect without --deny-principal. To limit an --allow-principal to a host, use " +
			"--allow-host."
	case o.cluster.Has() && kind != auth.Literal:
		text = "--cluster has no effect unless --resource-pattern-type is literal. Give it in a command of its own."
	case o.remove.Has() && o.operation.Has() && !o.allowed.Has() && !o.denied.Has():
		text = "--operation has no effect without a principal, so this would remove the ACLs of all operations. Add " +
			"--allow-principal or --deny-principal."
	default:
		return nil
	}
	if o.add.Has() || o.remove.Has() {
		return cli.BadArgument("%s", text)
	}
	env.Advise("%s", text)
	return nil
}

func (o *options) clientSettings(env *cli.Env) (cli.Properties, error) {
	settings := cli.Properties{}
	file, err := o.commandFile.Value()
	if err == nil && file != "" {
		settings, err = env.ClientSettings(file)
	}
	if err != nil {
		return nil, err
	}
	if o.controller.Has() {
		settings["bootstrap.controllers"], err = o.controller.Value()
	} else {
		settings["bootstrap.servers"], err = o.server.Value()
	}
	return settings, err
}
