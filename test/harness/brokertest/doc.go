// Package brokertest has the fixtures that the tests in test/broker and internal/broker share. They start nodes with
// [broker.Start], so that a test controls all options and sees the errors of a startup.
package brokertest
