//go:build oracle

package recording

// Live reports whether the tests run against a real Kafka. The build tag "oracle" sets it.
const Live = true
