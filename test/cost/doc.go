// Package cost tests that a request about one partition, topic, group, member or transactional id allocates no more in
// a large cluster than in a small one. The tests need the build tag long.
//
// The nodes run on a simulated clock, so a busy machine changes nothing, and the count includes the work that a request
// causes in the background and on other nodes. A scan that allocates nothing goes unnoticed.
package cost
