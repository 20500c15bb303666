package broker

// RemoveGroupDelays sets the delays of group rebalances to 0, which keeps tests fast. It leaves a delay alone if props
// has a value or a minimum for it.
func RemoveGroupDelays(props map[string]string) {
	for _, delay := range []struct{ key, minimum string }{
		{key: "group.initial.rebalance.delay.ms"},
		{key: "group.streams.initial.rebalance.delay.ms"},
		{"group.consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms"},
		{"group.share.assignment.interval.ms", "group.share.min.assignment.interval.ms"},
		{"group.streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms"},
	} {
		_, set := props[delay.key]
		if !set && (delay.minimum == "" || props[delay.minimum] == "") {
			props[delay.key] = "0"
		}
	}
}
