package uring

// What follows is linux/io_uring.h, as far as it is used. All of it is in Linux 6.1.

const (
	setupCompletions  = 1 << 3  // IORING_SETUP_CQSIZE
	setupSubmitAll    = 1 << 7  // IORING_SETUP_SUBMIT_ALL
	setupSingleIssuer = 1 << 12 // IORING_SETUP_SINGLE_ISSUER
	setupDeferWork    = 1 << 13 // IORING_SETUP_DEFER_TASKRUN

	offsetQueues      = 0          // IORING_OFF_SQ_RING
	offsetSubmissions = 0x10000000 // IORING_OFF_SQES

	enterGetEvents = 1 << 0 // IORING_ENTER_GETEVENTS
	enterArguments = 1 << 3 // IORING_ENTER_EXT_ARG

	registerBuffers = 22 // IORING_REGISTER_PBUF_RING

	opPoll    = 6  // IORING_OP_POLL_ADD
	opCancel  = 14 // IORING_OP_ASYNC_CANCEL
	opSend    = 26 // IORING_OP_SEND
	opReceive = 27 // IORING_OP_RECV

	submissionSelectsBuffer = 1 << 5 // IOSQE_BUFFER_SELECT
	receiveMany             = 1 << 1 // IORING_RECV_MULTISHOT
	sendAtOnce              = 0x4040 // MSG_DONTWAIT | MSG_NOSIGNAL

	completionHasBuffer   = 1 << 0 // IORING_CQE_F_BUFFER
	completionMore        = 1 << 1 // IORING_CQE_F_MORE
	completionBufferShift = 16     // IORING_CQE_BUFFER_SHIFT

	queueOverflowed = 1 << 1 // IORING_SQ_CQ_OVERFLOW
)

// parameters is struct io_uring_params.
type parameters struct {
	submissions, completions, flags uint32
	_                               [7]uint32
	submission                      struct {
		head, tail, _, _, flags, _, array uint32
		_                                 [3]uint32
	}
	completion struct {
		head, tail, _, _, _, entries uint32
		_                            [4]uint32
	}
}

// submission is struct io_uring_sqe.
type submission struct {
	op, flags uint8
	mode      uint16
	fd        int32
	_         uint64
	address   uint64
	length    uint32
	opFlags   uint32
	tag       uint64
	_         [3]uint64 // the group of buffers among them, which is 0
}

// A Completion is what has become of a request: struct io_uring_cqe.
type Completion struct {
	Tag uint64
	// Result is a number of bytes, or an errno below zero.
	Result int32
	flags  uint32
}

// Last says that the request is over.
func (c Completion) Last() bool { return c.flags&completionMore == 0 }

// buffer is struct io_uring_buf. The tail of their queue lies in the first one.
type buffer struct {
	address  uint64
	length   uint32
	id, tail uint16
}

// bufferQueue is struct io_uring_buf_reg.
type bufferQueue struct {
	address uint64
	entries uint32
	_       [7]uint32
}

// waitArguments is struct io_uring_getevents_arg.
type waitArguments struct {
	_       [2]uint64
	timeout uint64 // address of a timespec
}

// timespec is struct __kernel_timespec.
type timespec struct{ seconds, nanoseconds int64 }
