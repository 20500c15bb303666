package config

import (
	"fmt"
	"strings"
)

// RejectStoredTakeover returns an error if the properties of a config file make a broker take over its bucket. That
// skips the check for another owner, which a file would do at every startup, and for every copy of the node.
func RejectStoredTakeover(properties map[string]string) error {
	mode := strings.TrimSpace(properties[RemoteRecoveryKey])
	if mode != RecoveryBucket && mode != RecoveryLocal {
		return nil
	}
	return fmt.Errorf("%s=%s is not allowed in a file, because every startup would take the bucket over from its owner; "+
		"remove it, and if you still need it, start once with --set %[1]s=%[2]s", RemoteRecoveryKey, mode)
}
