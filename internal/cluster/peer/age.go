package peer

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// ErrOldController is the end of the error of [Conn.CheckControllerAge].
var ErrOldController = errors.New("runs Kafka 3.6 or older")

// CheckControllerAge returns an error if the last connection has led to a controller that registers brokers, but not
// yet other controllers.
func (c *Conn) CheckControllerAge() error {
	serves := func(key kmsg.Key) bool {
		_, ok := protocol.KafkaRange(key.Int16()).Intersect(c.Versions())
		return ok
	}
	if serves(kmsg.BrokerRegistration) && !serves(kmsg.ControllerRegistration) {
		return fmt.Errorf("the controller at %s %w", c.address, ErrOldController)
	}
	return nil
}
