// Package upstream runs Apache Kafka's integration tests, unmodified and from their published jars, against Tidemark.
//
// All of Kafka's test harnesses construct a BrokerServer and a ControllerServer. The adapter in the directory java has
// small classes with those names, and comes first on the class path. It starts a Tidemark process for each node, turns
// calls on a log or an authorizer into requests, and fills the metadata cache from the node's metadata log. So an
// assertion on a broker's config or metadata cache shows that a change was stored, but not that it took effect. Any
// other call into the broker throws NoSuchMethodError.
//
// To read a test, download its artifact from jars.txt with the classifier "test-sources".
package upstream
