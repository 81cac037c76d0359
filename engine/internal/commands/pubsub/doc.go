// Package pubsub is the family of commands that publish messages and subscribe to them.
//
// The family says what a client is told: one reply for each channel that it names, in the form
// of a message. Who gets which message, and when it leaves, is the engine's business: see
// engine/pubsub_publish.go.
//
//	pubsub.go     the table, and publishing
//	subscribe.go  subscribing, and the end of it
//	list.go       PUBSUB: who subscribes to what
package pubsub
