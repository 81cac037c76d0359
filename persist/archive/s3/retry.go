package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"hyperkv/internal/backoff"
)

const (
	// breaksMax is how many attempts in a row may break without getting further than any before.
	breaksMax = 10
	// breakPause is the pause after the first of those attempts. It doubles up to breakPauseMax.
	breakPause, breakPauseMax = 20 * time.Millisecond, 2 * time.Second
)

// retry repeats an attempt whose answer breaks off. The library repeats a request that fails before its
// answer begins, but gives up when the body of an object, a listing or an error is cut. An attempt
// returns how far the transfer has come, so that a download which advances is not given up.
func retry(ctx context.Context, attempt func() (reached int, err error)) error {
	return retryIf(ctx, brokeOff, attempt)
}

// retryIf is retry for the errors that mayPass accepts.
func retryIf(ctx context.Context, mayPass func(error) bool, attempt func() (reached int, err error)) error {
	pauses := backoff.Backoff{Min: breakPause, Max: breakPauseMax}
	for breaks, furthest := 0, 0; ; {
		reached, err := attempt()
		if !mayPass(err) || ctx.Err() != nil {
			return explainCA(err)
		}
		if reached > furthest {
			breaks, furthest = 0, reached
			pauses.Reset()
		}
		if breaks++; breaks == breaksMax {
			return fmt.Errorf("the connection broke %d times in a row: %w", breaks, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w, after %w", ctx.Err(), err)
		case <-time.After(pauses.Next(0)):
		}
	}
}

// brokeOff reports whether an error is that of an answer that began and did not end.
func brokeOff(err error) bool {
	if errors.As(err, new(*url.Error)) { // the library has made its own attempts
		return false
	}
	if syntax, is := errors.AsType[*xml.SyntaxError](err); is {
		return strings.Contains(syntax.Msg, "unexpected EOF")
	}
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) || errors.As(err, new(*net.OpError))
}
