package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The programs that hyperkv stands in for. It is called by their names through a link, or gets a name as its first
// argument: the command of a compose file follows the ENTRYPOINT of the image.
var (
	serverNames   = []string{"hyperkv", "redis-server", "valkey-server", "keydb-server"}
	cliNames      = []string{"redis-cli", "valkey-cli", "keydb-cli"}
	sentinelNames = []string{"redis-sentinel", "valkey-sentinel", "keydb-sentinel"}
)

// programArguments turns os.Args into arguments of hyperkv itself.
func programArguments(argv []string) []string {
	name, args := filepath.Base(argv[0]), argv[1:]
	if len(args) > 0 && namesProgram(args[0]) {
		name, args = filepath.Base(args[0]), args[1:]
	}
	if strings.HasSuffix(name, "-sentinel") {
		return []string{"--sentinel"}
	}
	if slices.Contains(cliNames, name) {
		return append([]string{cliCommand, "--" + calledAsFlag + "=" + name}, args...)
	}
	return args
}

// namesProgram tells such a program from a configuration file of the same name.
func namesProgram(word string) bool {
	if !slices.Contains(slices.Concat(serverNames, cliNames, sentinelNames), filepath.Base(word)) {
		return false
	}
	info, err := os.Stat(word)
	return err != nil || !info.Mode().IsRegular() || info.Mode()&0o111 != 0
}
