//go:build race

package netio_test

const raceEnabled = true // figures of memory and time mean nothing
