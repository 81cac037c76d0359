package datadir

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func findMount(path string) mount {
	var stat unix.Stat_t
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || unix.Stat(path, &stat) != nil {
		return mount{}
	}
	return parseMount(string(table), fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev))))
}
