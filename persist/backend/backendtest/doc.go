// Package backendtest has what tests need of backends: Run, the suite that each backend passes, and Memory, a backend
// whose failures a test decides.
//
// Start with Run in suite.go.
package backendtest
