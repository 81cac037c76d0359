package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// A supervisor is systemd, if it has started the process and wants to know how that is. It
// belongs to one goroutine.
type supervisor struct {
	log   *slog.Logger
	ready bool // it was told that clients are served
	// watchdog is how long it waits for a sign of life before it ends the process; 0: it does not.
	watchdog time.Duration
}

// moreTime is how long systemd is asked to wait for more news during a start or a stop: its own
// limits know nothing of how much data there is.
const moreTime = 30 * time.Second

func newSupervisor(log *slog.Logger) *supervisor {
	s := &supervisor{log: log}
	var err error
	if s.watchdog, err = daemon.SdWatchdogEnabled(false); err != nil {
		log.Warn("systemd's watchdog is not understood", "err", err)
	}
	return s
}

// tell tells systemd, when it is there to listen.
func (s *supervisor) tell(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil && !errors.Is(err, os.ErrNotExist) {
		s.log.Warn("systemd was not told", "state", state, "err", err)
	}
}

// every is how often it has to hear something.
func (s *supervisor) every() time.Duration {
	if s.watchdog > 0 {
		return min(s.watchdog/3, moreTime/3)
	}
	return moreTime / 3
}

// busy asks for more time.
func (s *supervisor) busy(state, with string) {
	s.tell(fmt.Sprintf("%sEXTEND_TIMEOUT_USEC=%d\nSTATUS=%s", state, moreTime.Microseconds(), with))
}

// alive says that all that clients need has answered.
func (s *supervisor) alive() {
	if s.watchdog > 0 {
		s.tell(daemon.SdNotifyWatchdog)
	}
}

// serving says that clients are served.
func (s *supervisor) serving() {
	s.ready = true
	s.tell(daemon.SdNotifyReady + "\nSTATUS=Serving")
}

// reload does what SIGHUP asks for; with Type=notify-reload systemd waits for the end of it.
func (s *supervisor) reload(do func()) {
	if !s.ready { // it would take the end of the reload for that of the start
		do()
		return
	}
	s.tell(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec())
	do()
	s.tell(daemon.SdNotifyReady)
}

// caughtUp returns a channel that is told when a Loaded server counts as started.
func caughtUp(ctx context.Context, srv Server) <-chan error {
	over := make(chan error, 1)
	if os.Getenv("NOTIFY_SOCKET") != "" {
		go func() { over <- srv.AwaitCaughtUp(ctx) }()
	} else {
		over <- nil
	}
	return over
}

// stopping asks for time until over is called: the last snapshot may take a while. A server whose shards do not answer gets no
// more time, so that systemd ends it.
func (s *supervisor) stopping(srv Server) (over func()) {
	const what = "Stopping, and keeping the data"
	s.busy(daemon.SdNotifyStopping+"\n", what)
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(s.every())
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-end:
				return
			}
			select {
			case <-srv.AnswerWhileStopping():
			case <-end:
				return
			}
			s.busy("", what)
			s.alive()
		}
	}()
	return func() {
		close(end)
		<-ended
	}
}
