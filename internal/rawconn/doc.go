// Package rawconn reads and writes non-blocking sockets without telling Go's scheduler.
//
// While all processors are idle, the runtime's monitor thread sleeps. An ordinary system call wakes the monitor, which then
// looks every 20 µs for a while, and may hand the caller's processor to another thread. For a short message that costs more
// than the call. A call on a non-blocking socket never waits, so the scheduler need not know of it.
//
// Send and Receive are for event loops. Wrap in conn.go gives the same to a net.Conn, which still waits in Go's poller.
package rawconn
