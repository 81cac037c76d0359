// Package processors decides how many processors the process uses (GOMAXPROCS). With more than four, the owner of the
// process calls Fix, which sets the number once, to a little more than the event loops (count.go). Each loop then keeps
// its processor. With at most four, a Governor fits the number to the load: as few as the work needs, all of them when
// they are needed.
//
// Event loops that have little to do are expensive on many processors. Each round
// of a loop ends with a yield, and a yield wakes a thread for every idle processor,
// which looks for work, finds the loop that has just yielded, and carries it over to
// another core; each wait for events gives a processor back and fights for it
// afterwards. On one processor the loops take turns instead, each finds more events
// per round, and the same replies leave for about half of the scheduling
// (netio/testdata/pingd is the measure). A saturated processor shows within four samples.
//
// Saturation alone does not mean that more would help: a client that waits for
// each reply keeps one processor busy whatever it gets. So all processors are
// handed out on trial, and stay only if the work grows in proportion; and fewer
// are tried when the work might be done with them.
//
// Loops that wait in io_uring do not yield, and keep their processor. They ask for one each and one to
// spare, and the load then only decides how many of them get connections.
//
//	processor time, work done ──► Governor ──► GOMAXPROCS
//	something long is ahead   ──►          ──► the event loops, which share the processors
//
// Neither side knows this package. The server hands its Governor's NeedAll to those who begin something long
// (shard.Set.LongAhead), and hands the loops to the Governor, as its Sharers.
//
// With cpu_affinity, Pins keeps each event loop on one CPU (pins.go, cpus.go). A loop is locked to its thread only
// while it sleeps, as with io_uring, so no coroutine of a script or a snapshot ever meets a locked thread. The pin
// therefore follows the loop: a loop that finds itself on another thread moves the pin there, and threads that have
// inherited a pin are freed each second. MemoryNodes says which NUMA nodes are near the loops.
//
// Start with Governor in governor.go; what it decides is in allotment.go, which knows
// samples and no clock.
package processors
