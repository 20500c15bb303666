package logcmd

import (
	"fmt"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
)

// metadataHelp belongs to the help of each command that calls openRecords.
const metadataHelp = `The metadata log holds passwords and keys. It is left out unless you give its folder, or
--topic ` + kafka.MetadataTopic + "."

// openRecords is openTargets for the commands that show or copy keys and values. Their output gets passed around, so
// they read the metadata log only on request. No target may be left.
func (o *options) openRecords(args []string) (input, error) {
	in, err := o.openTargets(args)
	if err != nil {
		return in, err
	}
	in.targets = slices.DeleteFunc(in.targets, func(t target.Target) bool {
		if !o.withholds(t) {
			return false
		}
		fmt.Fprintf(o.env.Stderr, "note: %s is left out because it holds passwords and keys; to include it, give that "+
			"folder or --topic %s\n", t.Dir, kafka.MetadataTopic)
		return true
	})
	return in, nil
}

// withholds reports whether t is a metadata log that the user did not name. A pattern does not name it.
func (o *options) withholds(t target.Target) bool {
	return t.Topic == kafka.MetadataTopic && !t.Named() && !slices.Contains(o.topics, kafka.MetadataTopic)
}
