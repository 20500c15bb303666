package config

import (
	"fmt"
	"strings"
)

// RejectStoredTakeover returns an error if stored properties make a broker take over its bucket. That skips the check
// for another owner, which they would do at every startup, and for every copy of the node. The error recommends passing
// the config with the given flag.
func RejectStoredTakeover(properties map[string]string, flag string) error {
	mode := strings.TrimSpace(properties[RemoteRecoveryKey])
	if mode != RecoveryBucket && mode != RecoveryLocal {
		return nil
	}
	return fmt.Errorf("%s=%s is allowed only on the command line, because otherwise every startup would take the "+
		"bucket over from its owner; remove it, and if you still need it, start once with %[3]s %[1]s=%[2]s",
		RemoteRecoveryKey, mode, flag)
}
