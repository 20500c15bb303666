package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
)

// DeleteRecordsTool is Kafka's DeleteRecordsCommand, which advances the log start offsets of partitions.
var DeleteRecordsTool = cli.Tool{
	Name:    "kafka-delete-records",
	Short:   "Delete records below given offsets",
	Run:     runDeleteRecords,
	Options: func() *cli.Parser { return &newDeleteRecordsOptions().parser },
}

const (
	deleteRecordsIntro  = "This tool helps to delete records of the given partitions down to the specified offset."
	classAdminOperation = "org.apache.kafka.tools.AdminOperationException"
	classAdminFailed    = "org.apache.kafka.tools.AdminCommandFailedException"
)

type deleteRecordsOptions struct {
	parser                             cli.Parser
	bootstrap, offsetFile, commandFile *cli.Option
}

func newDeleteRecordsOptions() *deleteRecordsOptions {
	o := &deleteRecordsOptions{}
	p := &o.parser
	p.AddHelp()
	o.bootstrap = p.Text("bootstrap-server", "server(s) to use for bootstrapping", "REQUIRED: Brokers to connect to.")
	o.offsetFile = p.Text("offset-json-file", "Offset json file path",
		"REQUIRED: JSON file with an offset per partition. Records below it are deleted; -1 deletes all:\n"+
			"{\"partitions\":\n  [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}],\n \"version\":1\n}")
	o.commandFile = p.Text("command-config", "command config property file path", "File with settings for the client.")
	return o
}

func runDeleteRecords(ctx context.Context, env *cli.Env, args []string) int {
	o := newDeleteRecordsOptions()
	return o.parser.Finish(env, deleteRecords(ctx, env, o, args), env.PrintFailure)
}

func deleteRecords(ctx context.Context, env *cli.Env, o *deleteRecordsOptions, args []string) error {
	if err := o.parser.ParseWithDefaults(env, args); err != nil {
		return err
	}
	if err := o.parser.HelpOrVersion(env, deleteRecordsIntro); err != nil {
		return err
	}
	if err := cli.Require(o.bootstrap, o.offsetFile); err != nil {
		return err
	}
	admin, err := newAdmin(env, o.bootstrap, o.commandFile, "")
	if err != nil {
		return err
	}
	defer admin.Close()
	text, err := cli.ReadJSONFile(env, o.offsetFile)
	if err != nil {
		return err
	}
	partitions, before, err := parseOffsets(text)
	if err != nil {
		return err
	}
	fmt.Fprintln(env.Stdout, "Executing records delete operation")
	results := admin.DeleteRecords(ctx, env, partitions, before)
	fmt.Fprintln(env.Stdout, "Records delete operation completed:")
	for _, d := range results {
		if d.Err != nil {
			err = &cli.Exit{Code: 1} // Kafka's tool exits with 0
			fmt.Fprintf(env.Stdout, "partition: %s-%d\terror: %s\n", d.Topic, d.ID, d.Err.String())
		} else {
			fmt.Fprintf(env.Stdout, "partition: %s-%d\tlow_watermark: %d\n", d.Topic, d.ID, d.LowWatermark)
		}
	}
	return err
}

// parseOffsets parses the text of --offset-json-file. It returns the partitions in the order in which Kafka's tool
// processes them. The records of partitions[i] are to be deleted below the offset before[i].
func parseOffsets(text string) (partitions []cli.Partition, before []int64, err error) {
	root, ok := cli.ParseJSON(text)
	if !ok {
		return nil, nil, cli.Fail(classAdminOperation, "The input string is not a valid JSON")
	}
	fields, err := root.Object()
	if err != nil {
		return nil, nil, err
	}
	if v, ok := fields["version"]; ok {
		version, err := v.Int()
		if err != nil {
			return nil, nil, err
		}
		if version != 1 {
			return nil, nil, cli.Fail(classAdminOperation, "Not supported version field value %d", version)
		}
	}
	list, ok := fields["partitions"]
	if !ok {
		return nil, nil, cli.Fail(classAdminOperation, "Missing partitions field")
	}
	elements, err := list.Array()
	if err != nil {
		return nil, nil, err
	}
	offsets := map[cli.Partition][]int64{}
	for _, e := range elements {
		p, offset, err := parseOffset(e)
		if err != nil {
			return nil, nil, err
		}
		if offsets[p] == nil {
			partitions = append(partitions, p)
		}
		offsets[p] = append(offsets[p], offset)
	}
	cli.HashOrderBy(partitions, 0, cli.Partition.Hash)
	if err := rejectDuplicates(partitions, offsets); err != nil {
		return nil, nil, err
	}
	for _, p := range partitions {
		before = append(before, offsets[p][0])
	}
	return partitions, before, nil
}

func rejectDuplicates(partitions []cli.Partition, offsets map[cli.Partition][]int64) error {
	var duplicates []string
	for _, p := range partitions {
		if len(offsets[p]) > 1 {
			duplicates = append(duplicates, fmt.Sprintf("%s-%d", p.Topic, p.ID))
		}
	}
	if duplicates == nil {
		return nil
	}
	return cli.Fail(classAdminFailed, "Offset json file contains duplicate topic partitions: %s",
		strings.Join(slices.Clip(duplicates), ","))
}

func parseOffset(e cli.JSON) (p cli.Partition, offset int64, err error) {
	fields, err := e.Object()
	if err != nil {
		return p, 0, err
	}
	topic, err := cli.Field(fields, "topic")
	if err == nil {
		p.Topic, err = topic.Text()
	}
	if err != nil {
		return p, 0, err
	}
	partition, err := cli.Field(fields, "partition")
	if err == nil {
		p.ID, err = partition.Int()
	}
	if err != nil {
		return p, 0, err
	}
	offsetField, err := cli.Field(fields, "offset")
	if err == nil {
		offset, err = offsetField.Long()
	}
	return p, offset, err
}
