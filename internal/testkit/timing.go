package testkit

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A transcript is played again only if its first mismatch is in a block that depends on real time, and
// a measured delay explains the mismatch. A block depends on time in one of two ways:
//
//  1. A TTL or time-out that an earlier command started is still running by the script's own sleeps,
//     and has run out on the real clock.
//  2. The block reads a clock (TTL, idle times), or a recent block has slept or has taken a client's
//     silence for blocking; and the machine stalled meanwhile.
//
// Any other mismatch fails at once, however busy the machine is.
const (
	// stallShort is a delay that can change a reading in milliseconds, or what happens during a sleep.
	stallShort = 10 * time.Millisecond
	// recentBlocks is how many blocks a short stall, a sleep or a silence can spoil, its own included.
	recentBlocks = 3
	// stallLong is a sum of delays that can change any later reading: a TTL is rounded to seconds.
	stallLong = 400 * time.Millisecond
)

// timing records how far the real clock has run ahead of a script. Delays are measured at the client, so
// they include stalls of a server in another process.
type timing struct {
	last   time.Time     // when the last step ended
	meant  time.Duration // the script's sleeps and silences so far
	late   time.Duration // all time beyond that
	blocks []blockTiming
	timers []timer
}

type blockTiming struct {
	began        time.Duration // timing.meant at its beginning
	longestDelay time.Duration
	waits        bool // it sleeps, or expects silence
	readsClock   bool
}

// A timer is a TTL or a time-out that a command has started.
type timer struct {
	command     string
	length      time.Duration
	meant, late time.Duration // of timing, when it started
}

func (m *timing) beginBlock() { m.blocks = append(m.blocks, blockTiming{began: m.meant}) }

// noteCommand is called before a command is sent.
func (m *timing) noteCommand(args []string) {
	block := &m.blocks[len(m.blocks)-1]
	block.readsClock = block.readsClock || readsClock(args)
	for _, length := range timerLengths(args) {
		m.timers = append(m.timers, timer{args[0], length, m.meant, m.late})
	}
}

// noteStep ends a step that was meant to take so long.
func (m *timing) noteStep(meant time.Duration) {
	now := time.Now()
	m.record(meant, max(now.Sub(m.last)-meant, 0))
	m.last = now
}

func (m *timing) record(meant, delay time.Duration) {
	block := &m.blocks[len(m.blocks)-1]
	block.longestDelay = max(block.longestDelay, delay)
	block.waits = block.waits || meant > straggleFor
	m.meant, m.late = m.meant+meant, m.late+delay
}

// notePassed ends a sleep on a clock that is handed in, which no stall can spoil.
func (m *timing) notePassed(d time.Duration) { m.last, m.meant = time.Now(), m.meant+d }

// noteWait ends the wait for a reply.
func (m *timing) noteWait(patience time.Duration, err error) {
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
		m.noteStep(0)
	case patience < replyPatience:
		m.noteStep(patience)
	default: // a reply that never comes is no stall
		m.last = time.Now()
	}
}

// excuse says how time explains a mismatch in the current block. It is empty if time does not.
func (m *timing) excuse() string {
	current := m.blocks[len(m.blocks)-1]
	for _, t := range m.timers {
		late := m.late - t.late
		if current.began-t.meant < t.length && m.meant-t.meant+late >= t.length && late >= min(stallShort, t.length/2) {
			return fmt.Sprintf("the %v of %s ran out during delays of %v", t.length, t.command, late)
		}
	}
	if current.readsClock && m.late >= stallLong {
		return fmt.Sprintf("a clock was read after delays of %v", m.late)
	}
	var stall time.Duration
	timed := current.readsClock
	for _, block := range m.blocks[max(len(m.blocks)-recentBlocks, 0):] {
		stall, timed = max(stall, block.longestDelay), timed || block.waits
	}
	if timed && stall >= stallShort {
		return fmt.Sprintf("a stall of %v beside a sleep, a silence or a reading of a clock", stall)
	}
	return ""
}

var (
	// clockWords are the commands and options whose replies depend on the time that has passed.
	clockWords = regexp.MustCompile(`^([HS]?P?TTL|IDLETIME|XPENDING|XCLAIM|XAUTOCLAIM|CONSUMERS|FULL|MAXAGE|SLOWLOG|LATENCY)$`)
	// These words are followed by a length of time: at once, or behind a key.
	secondsWords = regexp.MustCompile(`^(EX|SETEX|[HS]?EXPIRE)$`)
	millisWords  = regexp.MustCompile(`^(PX|PSETEX|[HS]?PEXPIRE|RESTORE|BLOCK|PAUSE)$`)
	// blockingCommands have a time-out in seconds as their first or last argument.
	blockingCommands = regexp.MustCompile(`^B([LR]POP|RPOPLPUSH|LMOVE|[LZ]MPOP|ZPOPM(IN|AX))$`)
)

// commandWords splits a command into upper-case words. The text of a script is split too.
func commandWords(args []string) []string {
	return strings.FieldsFunc(strings.ToUpper(strings.Join(args, " ")), func(r rune) bool { return strings.ContainsRune(" \n'\",()", r) })
}

func readsClock(args []string) bool {
	return slices.ContainsFunc(commandWords(args), clockWords.MatchString)
}

// timerLengths lists the TTLs and time-outs that a command starts.
func timerLengths(args []string) (lengths []time.Duration) {
	firstNumber := func(unit time.Duration, words ...string) {
		for _, word := range words {
			if n, err := strconv.ParseFloat(word, 64); err == nil {
				if n > 0 && n*float64(unit) < float64(time.Hour) {
					lengths = append(lengths, time.Duration(n*float64(unit)))
				}
				return
			}
		}
	}
	words := commandWords(args)
	for i, word := range words {
		next := words[i+1 : min(i+3, len(words))]
		switch {
		case secondsWords.MatchString(word):
			firstNumber(time.Second, next...)
		case millisWords.MatchString(word):
			firstNumber(time.Millisecond, next...)
		case len(next) > 0 && blockingCommands.MatchString(word):
			firstNumber(time.Second, next[0], words[len(words)-1])
		}
	}
	return lengths
}
