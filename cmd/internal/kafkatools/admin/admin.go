// Package admin holds the small administration tools: kafka-broker-api-versions, kafka-client-metrics, kafka-cluster,
// kafka-delete-records, kafka-get-offsets, kafka-leader-election, kafka-log-dirs and kafka-metadata-quorum.
package admin

import (
	"fmt"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
)

// finish prints a tool's error, if there is one, and returns the exit status.
func finish(env *cli.Env, err error) int {
	if err == nil {
		return 0
	}
	printFailure(env, cli.AsFailure(err))
	return 1
}

func printFailure(env *cli.Env, f *cli.Failure) {
	fmt.Fprintln(env.Stderr, f.Message)
	if f.Class != classTerse {
		fmt.Fprintln(env.Stderr, f.Trace())
	}
}

// bootstrapSetting returns the client setting for --bootstrap-server or --bootstrap-controller.
func bootstrapSetting(values argparse.Values) (key, value string) {
	if list, ok := values.Text("--bootstrap-controller"); ok {
		return "bootstrap.controllers", list
	}
	return "bootstrap.servers", values["--bootstrap-server"]
}

func newAdmin(env *cli.Env, bootstrap, commandFile *cli.Option, clientID string) (*cli.Admin, error) {
	settings, err := clientSettings(bootstrap, commandFile, clientID)
	if err != nil {
		return nil, err
	}
	return cli.NewAdmin(env, settings)
}

// clientSettings reads the settings file and adds the brokers. clientID applies unless the file has its own.
func clientSettings(bootstrap, commandFile *cli.Option, clientID string) (cli.Properties, error) {
	var r cli.OptionReader
	settings := r.Settings(bootstrap, commandFile)
	if clientID != "" && settings["client.id"] == "" {
		settings["client.id"] = clientID
	}
	return settings, r.Err
}
