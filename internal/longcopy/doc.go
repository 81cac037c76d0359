// Package longcopy copies and allocates values of up to 512 MiB without stalling the process.
//
// The Go scheduler cannot preempt copy, append or clear. While one of them works on hundreds of megabytes, the garbage
// collector waits for it, and all other goroutines wait for the collector: a cluster node then sends no heartbeats, and
// loses its leadership. So code that may meet a whole value uses Copy, Append, Clone and Clear, which yield the processor
// after each chunk. For small slices, Copy and Append are inlined and add one comparison to the builtin.
//
// A few dead buffers of that size would also multiply the memory of the process. Make therefore keeps track of huge
// buffers, and returns their pages to the system as soon as the collector finds them dead. A huge buffer can be frozen, so
// that Keep shares it instead of copying it.
//
// Start with copy.go; huge buffers are in huge.go.
package longcopy
