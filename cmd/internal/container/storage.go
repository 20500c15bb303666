package container

import (
	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/storage"
)

// storage is kafka-storage for the start sequences that format with a new random id at every start.
func (c *commands) storage(_ *cobra.Command, args []string) error {
	if status := storage.RunKeepingID(c.env, args); status != 0 {
		return &cli.Exit{Code: status}
	}
	return nil
}
