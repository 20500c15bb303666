package kafka

// Refusal is an error with the message that Kafka sends to the client. The reason decides the error code.
type Refusal struct {
	Reason  error
	Message string
}

// Refuse returns a *Refusal.
func Refuse(reason error, message string) error { return &Refusal{Reason: reason, Message: message} }

// Error returns the message.
func (r *Refusal) Error() string { return r.Message }

// Unwrap returns the reason.
func (r *Refusal) Unwrap() error { return r.Reason }
