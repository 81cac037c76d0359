//go:build !linux && !race

package knn

func adviseHugePages([]byte) {}
