// Package backendtest has what tests need of backends: Run, the suite that each backend passes; Benchmark, which
// measures one; and Memory, a backend whose failures a test decides.
//
//	func TestConformance(t *testing.T) { backendtest.Run(t, mybackend.Open) }
//
// Start with Run in suite.go.
package backendtest
