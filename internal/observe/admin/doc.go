// Package admin is the HTTP port for operators and their probes.
//
//	/live     the process runs                         port.go
//	/ready    it serves clients, or why it does not    ready.go, quorum.go
//	/metrics  a scrape of package monitor              port.go
//	/why      a report of package why, as JSON         why.go
//	/, /tail  the web UI of package web                web.go, web_source.go, web_cluster.go
//	/search   continues a search in the web UI         web.go
//	/debug    Go's profiles, under /debug/pprof/       profiles.go
//
// survey.go reports the state of this node to package survey. token.go controls access, tls.go encrypts connections,
// and conns.go keeps one client from taking all connections.
//
// The port opens early during startup, so that a long recovery can be monitored. [Options] therefore holds only what
// exists by then. The broker's components are attached later with [Port.AttachBroker], and the controller with
// [Port.AttachController].
package admin
