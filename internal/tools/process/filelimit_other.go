//go:build !linux && !darwin

package process

// raiseFileLimit does nothing where the system has no such limit to raise.
func raiseFileLimit(want uint64) (have uint64) { return want }
