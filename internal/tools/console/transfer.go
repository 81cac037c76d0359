package console

import (
	"context"
	"net/http"
	"time"

	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/console/internal/decoding"
)

// Uploads, downloads and decoding hold whole values in the server's memory, so only a few of them run at once.

const (
	// transfersMax bounds those requests, over all sessions. Further requests wait for up to clientTimeMax.
	transfersMax = 2
	// uploadRequestBytesMax has room for a value in base64, beside the rest of an edit.
	uploadRequestBytesMax = browse.TransferBytesMax/3*4 + editBytesMax
	// transferTimeMax replaces the timeouts of the admin port, which are too short for a large value on a slow link.
	transferTimeMax = 2 * time.Minute
)

// transfer makes an action wait for its turn before the action reads its request.
func transfer(act action) action {
	return func(s *session, w http.ResponseWriter, r *http.Request) (any, error) {
		deadline, controller := time.Now().Add(transferTimeMax), http.NewResponseController(w)
		_, _ = controller.SetReadDeadline(deadline), controller.SetWriteDeadline(deadline) // or the port's timeouts stay
		ctx, cancel := context.WithTimeout(r.Context(), clientTimeMax)
		defer cancel()
		// A session takes one turn at a time, so that its slow upload leaves a turn to the others.
		for _, turns := range []chan struct{}{s.transferring, s.console.transfers} {
			select {
			case turns <- struct{}{}:
				// The turn lasts until the answer has been written too.
				defer func() { context.AfterFunc(r.Context(), func() { <-turns }) }()
			case <-ctx.Done():
				return nil, refusal{http.StatusTooManyRequests, "Other uploads or downloads are still running. Try again."}
			}
		}
		return act(s, w, r)
	}
}

// A decodeRequest asks for a page of a decoded value. The value is Data, or else is read from Source.
type decodeRequest struct {
	Data   []byte
	Source *browse.FetchRequest
	Format decoding.Format
	Offset int
}

func decodeValue(c *browse.Client, q decodeRequest) (page *decoding.Page, err error) {
	if q.Source != nil {
		if q.Data, err = browse.FetchWhole(c, *q.Source); err != nil {
			return nil, err
		}
	}
	if page, err = decoding.Decode(q.Data, q.Format, q.Offset, time.Now().Add(decoding.TimeMax)); err != nil {
		return nil, refusal{http.StatusUnprocessableEntity, err.Error() + "."}
	}
	return page, nil
}
