package uring

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Ring is a pair of queues that are shared with the kernel, and the buffers into which it receives.
// Owned by the thread that has opened it: on another one Wait and Send fail with ErrOtherThread.
type Ring struct {
	fd       int
	mappings [][]byte

	submissions                    []submission
	submissionHead, submissionTail *atomic.Uint32
	queueFlags                     *atomic.Uint32
	completions                    []Completion
	completionHead, completionTail *atomic.Uint32

	// The kernel takes the buffers in their order, round and round, and Recycle gives back all that it
	// has taken. So their queue is written once, and only its tail moves.
	buffers     []byte
	buffersTail *uint16
	taken       uint16

	requests []submission // for the next Wait
	done     []Completion

	// The kernel is told their addresses as numbers, so they must not lie on a stack, which moves.
	arguments waitArguments
	timeout   timespec
	sending   []Send
}

const (
	submissionCount = 128
	// completionCount is enough as a rule. The kernel keeps those that do not fit.
	completionCount = 1024

	// workPerCall is after how many completions newer kernels may leave the rest to the next call.
	workPerCall = 20

	bufferCount = 256
	// bufferBytes is no power of two, so that the beginnings of the buffers do not compete for a few
	// places in the processor's caches. One wait may fill all buffers from one socket, so together they bound
	// what a client can send before its reading is paused.
	bufferBytes = 45 * 64
)

// ErrOtherThread says that a call was not made by the thread that has opened the ring.
var ErrOtherThread = errors.New("io_uring: the ring belongs to another thread")

// Open makes a ring for the calling thread.
func Open() (*Ring, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	p := parameters{completions: completionCount, flags: setupCompletions | setupSubmitAll | setupSingleIssuer | setupDeferWork}
	fd, err := setup(submissionCount, &p)
	if err != nil {
		return nil, os.NewSyscallError("io_uring_setup", err)
	}
	r := &Ring{fd: fd}
	if err = r.mapQueues(&p); err == nil {
		err = r.provideBuffers()
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Ring) mapQueues(p *parameters) error {
	size := max(p.submission.array+4*p.submissions, p.completion.entries+uint32(unsafe.Sizeof(Completion{}))*p.completions)
	queues, err := r.mmap(r.fd, offsetQueues, int(size), unix.MAP_SHARED)
	if err != nil {
		return err
	}
	submissions, err := r.mmap(r.fd, offsetSubmissions, int(unsafe.Sizeof(submission{}))*int(p.submissions), unix.MAP_SHARED)
	if err != nil {
		return err
	}
	word := func(at uint32) *atomic.Uint32 { return (*atomic.Uint32)(unsafe.Pointer(&queues[at])) }
	r.submissionHead, r.submissionTail, r.queueFlags = word(p.submission.head), word(p.submission.tail), word(p.submission.flags)
	r.completionHead, r.completionTail = word(p.completion.head), word(p.completion.tail)
	r.submissions = unsafe.Slice((*submission)(unsafe.Pointer(&submissions[0])), p.submissions)
	r.completions = unsafe.Slice((*Completion)(unsafe.Pointer(&queues[p.completion.entries])), p.completions)
	for i := range p.submissions {
		word(p.submission.array + 4*i).Store(i)
	}
	return nil
}

func (r *Ring) provideBuffers() (err error) {
	if r.buffers, err = r.mmap(-1, 0, bufferCount*bufferBytes, unix.MAP_PRIVATE|unix.MAP_ANON); err != nil {
		return err
	}
	memory, err := r.mmap(-1, 0, bufferCount*int(unsafe.Sizeof(buffer{})), unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return err
	}
	queue := unsafe.Slice((*buffer)(unsafe.Pointer(&memory[0])), bufferCount)
	for i := range queue {
		queue[i] = buffer{address: addressOf(&r.buffers[i*bufferBytes]), length: bufferBytes, id: uint16(i)}
	}
	r.buffersTail = &queue[0].tail
	*r.buffersTail = bufferCount
	return os.NewSyscallError("io_uring_register", register(r.fd, &bufferQueue{address: addressOf(&queue[0]), entries: bufferCount}))
}

func (r *Ring) mmap(fd int, offset int64, size, flags int) ([]byte, error) {
	memory, err := unix.Mmap(fd, offset, size, unix.PROT_READ|unix.PROT_WRITE, flags)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	r.mappings = append(r.mappings, memory)
	return memory, nil
}

func addressOf[T any](p *T) uint64 { return uint64(uintptr(unsafe.Pointer(p))) }

// Close ends all requests. What they have not received stays in the sockets. Any thread may call it.
func (r *Ring) Close() {
	if r.buffersTail != nil {
		*r.buffersTail += r.taken - bufferCount // some kernels try a request once more as they end it
	}
	for _, memory := range r.mappings {
		_ = unix.Munmap(memory)
	}
	_ = unix.Close(r.fd)
	*r = Ring{fd: -1}
}

// Receive asks for all that comes on a socket, from the next Wait on: fd must be open until then. The request
// ends with the input, with an error, and with ENOBUFS when no buffer is free. Till then it keeps the socket open.
func (r *Ring) Receive(fd int, tag uint64) {
	r.requests = append(r.requests, submission{op: opReceive, flags: submissionSelectsBuffer, mode: receiveMany, fd: int32(fd), tag: tag})
}

// Poll asks for one completion when fd can be read.
func (r *Ring) Poll(fd int, tag uint64) {
	s := submission{op: opPoll, fd: int32(fd), tag: tag}
	*(*uint16)(unsafe.Pointer(&s.opFlags)) = unix.POLLIN // the first half, in either order of bytes
	r.requests = append(r.requests, s)
}

// Cancel asks for the end of a request, which has a last completion all the same.
func (r *Ring) Cancel(request, tag uint64) {
	r.requests = append(r.requests, submission{op: opCancel, address: request, tag: tag})
}

// Wait hands over the requests, and returns all completions when there are so many, when a timeout other than 0 is
// over, or after a signal. They are borrowed until the next Wait, and count also with an error. After one the ring
// is only to be closed.
func (r *Ring) Wait(least int, timeout time.Duration) ([]Completion, error) {
	r.done = r.done[:0]
	requests := r.requests
	r.requests = requests[:0]
	for ; len(requests) > len(r.submissions); requests = requests[len(r.submissions):] {
		if err := r.submit(requests[:len(r.submissions)], 0, 0); err != nil {
			return r.done, err
		}
		least = 0
	}
	err := r.submit(requests, least, timeout)
	for before := 0; err == nil && (r.queueFlags.Load()&queueOverflowed != 0 || len(r.done)-before >= workPerCall && r.taken < bufferCount); {
		before = len(r.done)
		err = r.submit(nil, 0, 0)
	}
	return r.done, err
}

// submit is Wait for as many requests as the queue has room for.
func (r *Ring) submit(requests []submission, least int, timeout time.Duration) error {
	tail := r.submissionTail.Load()
	for i := range requests {
		*r.submissionAt(tail) = requests[i]
		tail++
	}
	r.submissionTail.Store(tail)
	r.arguments.timeout = 0
	if timeout > 0 {
		r.timeout = timespec{int64(timeout / time.Second), int64(timeout % time.Second)}
		r.arguments.timeout = addressOf(&r.timeout)
	}
	err := r.outcome(enter(r.fd, len(requests), least, &r.arguments))
	r.collect(func(c Completion) {
		r.done = append(r.done, c)
		r.taken += uint16(c.flags & completionHasBuffer)
	})
	return err
}

func (r *Ring) submissionAt(i uint32) *submission {
	return &r.submissions[i&uint32(len(r.submissions)-1)]
}

// outcome says whether a call has handed over all submissions.
func (r *Ring) outcome(errno unix.Errno) error {
	switch left := r.submissionTail.Load() - r.submissionHead.Load(); {
	case errno == unix.EEXIST:
		return ErrOtherThread
	case errno != 0 && errno != unix.EINTR && errno != errTimeout && errno != unix.EBUSY:
		return os.NewSyscallError("io_uring_enter", errno)
	case left > 0:
		return fmt.Errorf("io_uring_enter: %d requests were not taken", left)
	}
	return nil
}

func (r *Ring) collect(f func(Completion)) {
	head, tail := r.completionHead.Load(), r.completionTail.Load()
	for ; head != tail; head++ {
		f(r.completions[head&uint32(len(r.completions)-1)])
	}
	r.completionHead.Store(head)
}

// Received is what the first of some completions has brought, with those behind it that continue it in one piece of
// at most bytesMax, and how many completions that is. The bytes are borrowed until Recycle.
func (r *Ring) Received(completions []Completion, bytesMax int) (data []byte, count int) {
	first := completions[0]
	if first.Result <= 0 || first.flags&completionHasBuffer == 0 {
		return nil, 1
	}
	from := first.offset()
	to := from + int(first.Result)
	for count = 1; count < len(completions); count++ {
		c := completions[count]
		if c.Tag != first.Tag || c.Result <= 0 || c.offset() != to || to-from+int(c.Result) > bytesMax {
			break
		}
		to += int(c.Result)
	}
	return r.buffers[from:to:to], count
}

// offset is where its buffer begins.
func (c Completion) offset() int { return int(c.flags>>completionBufferShift) * bufferBytes }

// Recycle gives back the buffers of all completions so far.
func (r *Ring) Recycle() {
	*r.buffersTail += r.taken
	r.taken = 0
}

// A Send is bytes for a socket.
type Send struct {
	FD    int
	Bytes []byte
	Taken int // by the kernel; 0 after any error
}

// Send gives the kernel as much of each as it takes at once. No two are for the same socket. What was taken counts
// also with an error, after which the ring is only to be closed.
func (r *Ring) Send(sends []Send) (err error) {
	for len(sends) > 0 && err == nil {
		n := min(len(sends), len(r.submissions))
		r.sending, sends = sends[:n], sends[n:]
		tail := r.submissionTail.Load()
		for i, s := range r.sending {
			*r.submissionAt(tail) = submission{op: opSend, fd: int32(s.FD), address: addressOf(unsafe.SliceData(s.Bytes)),
				length: uint32(len(s.Bytes)), opFlags: sendAtOnce, tag: uint64(i)}
			tail++
		}
		r.submissionTail.Store(tail)
		// A call that asks for no completions does no other work for the ring, so only these are there.
		err = r.outcome(enter(r.fd, n, 0, nil))
		r.collect(func(c Completion) {
			r.sending[c.Tag].Taken = int(max(c.Result, 0))
		})
	}
	r.sending = nil
	return err
}
