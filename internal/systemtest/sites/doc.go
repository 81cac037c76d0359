// Package sites has only tests: what clients and operators see of sites that are real processes, one story at a
// time. Start with sites_test.go.
package sites
