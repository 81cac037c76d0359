// Package monitoring has no code but the tests of the files beside it: a board for Grafana, and alerts for Prometheus.
// promtool judges their expressions, and real servers whether there are such metrics and labels.
package monitoring
