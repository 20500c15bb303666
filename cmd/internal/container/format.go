package container

import (
	"crypto/rand"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/storage"
	"tidemark/internal/controller"
)

// format does the work of "configure FILE" and of the image's "kafka-storage format --ignore-formatted". The second
// argument is the cluster id; without it, the id is random.
func (c *commands) format(cmd *cobra.Command, args []string) error {
	if err := c.configure(cmd.Context(), args[0]); err != nil {
		return err
	}
	if len(args) == 1 {
		id, err := controller.NewUUID(rand.Reader)
		if err != nil {
			return err
		}
		args = append(args, id.String())
	}
	return c.storage(cmd, []string{"format", "--ignore-formatted", "-t", args[1], "-c", args[0]})
}

// storage is kafka-storage for the start sequences that format with a new random id at every start.
func (c *commands) storage(_ *cobra.Command, args []string) error {
	if status := storage.RunKeepingID(c.env, args); status != 0 {
		return &cli.Exit{Code: status}
	}
	return nil
}
