package keystore

import (
	"errors"
	"fmt"
	"net"
)

// Error corresponds to a Kafka exception. Tool output and responses include its Java class name.
type Error struct {
	Class   string
	Message string // Kafka's text
	Cause   error  // the details, or nil
}

// The classes of an [Error].
const (
	classKafka   = "org.apache.kafka.common.KafkaException"
	classConfig  = "org.apache.kafka.common.config.ConfigException"
	classInvalid = "org.apache.kafka.common.errors.InvalidConfigurationException"
)

func (e *Error) Error() string {
	if e.Cause == nil {
		return e.Message
	}
	return e.Message + ": " + e.Cause.Error()
}

func (e *Error) Unwrap() error { return e.Cause }

func invalid(message string) error { return &Error{Class: classInvalid, Message: message} }

func rejection(format string, args ...any) error {
	return &Error{Class: classConfig, Message: fmt.Sprintf(format, args...)}
}

// PeerAlert returns the TLS alert with which the peer has rejected a connection, or nil if err has another cause.
// Another attempt would fail in the same way.
func PeerAlert(err error) error {
	if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "remote error" {
		return failure.Err
	}
	return nil
}
