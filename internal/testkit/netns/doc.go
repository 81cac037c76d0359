// Package netns gives each server of a test a network namespace, so that the links between servers can be cut. It works on Linux, and
// needs root, ip and nft.
//
// A TestMain calls Isolate, and each test then makes a Network.
package netns
