// Package jsontest is the slow and obvious model of JSON values, against which the real ones are tested. It shares no code
// with them.
//
// Start with Node in node.go.
package jsontest
