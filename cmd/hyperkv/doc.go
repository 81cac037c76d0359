// Command hyperkv is the server and its tools in one binary.
//
// This package is the command line: commands, flags, help texts and exit codes.
// Each command has the file of its name, and calls what does the work:
//
//	serve                    process, which runs a server
//	check, backup, restore   datatools, and archiving for archives
//	import, export           importexport
//	cli                      internal/tools/cli
//	health                   remote
//	doctor                   doctor
//	top                      top, which draws what watch sees
//	bench                    hyperkv/bench
//
// "hyperkv" alone means "hyperkv serve". Start with newRootCommand in main.go. usage.go lays out the help,
// connectflags.go says how a tool names its server, and secrets.go how passwords are kept out of the process list.
package main
