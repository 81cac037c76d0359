//go:build !linux

package datadir

func findMount(string) mount { return mount{} }
