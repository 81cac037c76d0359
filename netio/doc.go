// Package netio owns the sockets: it accepts connections, spreads them over the
// event loops, reads what clients send and delivers what sessions answer.
//
// A connection belongs to one event loop at a time. The loop's goroutine reads it,
// hands the bytes to its session, and is the only one that may touch the Conn, so
// nothing on the way of a request takes a lock. What a connection may be in, and what is
// allowed then, is drawn in conn.go.
//
//	listener ──► acceptor ──► the loop with the fewest connections
//	                             │ readable: Session.Feed(bytes)
//	                             │           Conn.Write ──► outbox ──► kernel ──► gnet's buffer ──► staged
//	                             │ woken:    Loop.Woken    (another loop finished something)
//	                             │ 100 ms:   Loop.Tick
//
// netio knows no protocol, and of our packages only small tools: it says in Backend, Loop
// and Session what it needs, and internal/tools/server connects them.
//
// A session is never called from inside its own call to a Conn. A write that fails, a Close and a drained buffer are
// all noted, and reported when the session has returned (loop.settle). Start with Serve in server.go. conn.go says what
// happens to bytes and why a connection is closed, and loop.go how a loop is woken without losing a wake-up. relay.go
// has the connections that the console holds for browsers.
//
// # What gnet does not do
//
// The event loops are gnet's, but three things are done here:
//
//   - Accepting. gnet stops the whole engine when accept fails, and running out of descriptors must cost a log line,
//     not the server.
//   - The first write of a reply. It goes straight to the kernel, without telling the scheduler about a call that
//     cannot block.
//   - Deep output. gnet holds only what the kernel is about to take. The rest of a slow reader's replies waits in our
//     own chunks (stage.go), so that their number never slows the loop down.
//
// gnet also gives up a socket as soon as the client closes its sending side. The last replies of such a half-closed
// connection leave by a duplicate of the socket (halfclose.go).
//
// gnet's build tag poll_opt, by which it finds a connection through a pointer instead of a map, may be used:
// loop.closed keeps that pointer valid. The tag wins a few percent, and spares short connections the way into gnet
// (direct.go). It needs -gcflags=all=-d=checkptr=0 with -race.
//
// # Batching replies and input
//
// Waking the client is the most expensive part of a send. So when the rounds of a loop have many replies, the replies
// wait in the outbox until all connections that were ready have been read, and then leave together (outbox.go). A loop
// with little to do answers at once. A busy loop may also have its backend run the input of a whole round together
// (round.go, engine/loop_round.go).
//
// Before replies leave, the loop calls Loop.Commit once for all of them. Replies whose writes are not durable yet stay
// in the outbox with a Ticket, and the loop goes on. Replies of other connections pass them (uncommitted.go).
//
// # Backpressure
//
// A session that cannot run what it is fed pauses the reading of its connection, and the kernel's flow control stops the
// client (backpressure.go).
//
// # Moving connections
//
// A connection is not bound to its loop. Busy connections move between two commands when one loop has more to do than
// the others, and under "always" when the governor finds fewer processors enough. gather.go chooses the loop,
// transit.go moves the socket, and engine/session_moving.go moves the session.
//
// # io_uring
//
// io_uring is only a faster path for connections that gnet keeps. engine.go decides when io_uring is used, and
// membership.go for which connections. A connection that speaks often joins its loop's ring, which reads and answers
// between gnet's rounds (ring.go). For anything unusual the connection goes back to gnet's poller, so slow readers,
// closing and moving have one implementation.
//
// The kernel serves a ring for one thread. But the loop is locked to its thread only while it waits, because Go ends
// the process when a coroutine that began on a locked thread continues elsewhere. When the scheduler has moved the
// loop, its ring is replaced. Nothing is lost, since a ring receives only during a wait. The sends of a round have a
// system call of their own, so the loop knows what the kernel has taken before it writes anything else.
//
// # TLS
//
// gnet has no TLS, so crypto/tls runs on the loop. The handshake may wait, and therefore runs on a goroutine;
// handshake.go also says why a client was not let in. After the handshake the socket of crypto/tls is memory
// (records.go). Records are decrypted when they have arrived. They are encrypted behind the outbox, because they are
// numbered in the order in which they leave.
//
// # Waiting
//
// The number of processors is most of what a lightly loaded server costs. Package internal/processors decides that
// number, and the server passes it to Server.ShareProcessors. A loop that has a processor of its own sleeps at the end
// of its own callbacks, because gnet would first yield, and so take the scheduler's global lock (wait.go). An idle loop
// of a cluster node waits in Go's poller, because gnet's system call would keep the processor from Raft's goroutines
// (doze.go). Under a light load all loops wait there, and read their sockets without gnet (dozeread_linux.go).
package netio
