// Examples shows eight common uses of HyperKV, each in a file that has a twin in Python:
//
//	go run ./examples leaderboard
//
// They are one program, so that the server is linked once. It runs inside the process (servers.go), but the
// examples reach it by its socket with go-redis, as they would any other.
package main
