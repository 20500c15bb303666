// Package monitor builds the page that Prometheus scrapes.
//
// catalog.txt gives the type and meaning of every metric; doc/reference/metrics.md is generated from it. A [Page]
// collects the samples of one scrape and limits their number. A [Node] adds the samples that describe partitions,
// topics and groups. They are read at each scrape, so a broker that is not scraped does no work for them.
package monitor
