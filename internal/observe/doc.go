// Package observe has what an operator sees of a node or a directory.
//
//   - survey: the state of the whole cluster, as its nodes tell it
//   - monitor: the metrics
//   - why: the facts and rules of "tidemark why"
//   - timeline: a log along time
//   - web: the web page
//   - htmlreport: the report of a directory, as one HTML file
//   - admin: the HTTP port that serves the metrics, the page, "why" and the probes
//
// May import: base, human, java, kafka, storage, security, config, cluster, coordinators, serve, offline.
package observe
