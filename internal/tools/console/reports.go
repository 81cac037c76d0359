package console

import (
	"cmp"
	"context"
	"net/http"

	"hyperkv/internal/tools/console/internal/browse"
	"hyperkv/internal/tools/watch"
)

// What the server tells the console directly is shown only to a user who may run the command that reveals the same.

func (s *session) refusal(args ...string) error { return s.console.server.Refusal(s.who.user, args...) }

func (s *session) history(context.Context, struct{}) (watch.History, error) {
	if err := s.refusal("INFO"); err != nil {
		return watch.History{}, err
	}
	return s.console.recorder.History(s.allows("LATENCY", "HISTOGRAM")), nil
}

func (s *session) cluster(context.Context, struct{}) (*watch.ClusterPicture, error) {
	if err := cmp.Or(s.refusal("INFO"), s.refusal("CLUSTER", "STATUS")); err != nil {
		return nil, err
	}
	status := s.console.server.Cluster()
	if status == nil || status.Topology == nil {
		return nil, refusal{http.StatusNotFound, "This server is not part of a cluster."}
	}
	return s.nodes.Look(status), nil
}

func (s *session) page(_ context.Context, q struct{ Name string }) (any, error) {
	if q.Name == "settings" {
		return s.settings()
	}
	s.looking.Lock()
	defer s.looking.Unlock()
	switch q.Name {
	case "persistence":
		return s.watcher.Persistence(s.console.server.Files)
	case "users":
		return s.watcher.Users()
	case "channels":
		return s.watcher.Channels()
	}
	return nil, refusal{http.StatusNotFound, "There is no such page."}
}

func (s *session) settings() ([]Setting, error) {
	if err := s.refusal("CONFIG", "GET", "*"); err != nil {
		return nil, err
	}
	settings := s.console.server.Settings()
	for i := range settings {
		settings[i].Value, settings[i].Origin = watch.Printable(settings[i].Value), watch.Printable(settings[i].Origin)
	}
	return settings, nil
}

func (s *session) doctor(ctx context.Context, _ struct{}) ([]Finding, error) {
	if err := cmp.Or(s.refusal("INFO"), s.refusal("CONFIG", "GET", "*")); err != nil {
		return nil, err
	}
	if !s.console.examining.TryLock() {
		return nil, refusal{http.StatusConflict, "The checks are already running. Try again in a few seconds."}
	}
	defer s.console.examining.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	findings, err := s.console.server.Examine(ctx, s.who.user, s.who.password)
	for i := range findings {
		f := &findings[i]
		f.Node, f.Text, f.Advice = watch.Printable(f.Node), watch.Printable(f.Text), watch.Printable(f.Advice)
		for j, detail := range f.Details {
			f.Details[j] = watch.Printable(detail)
		}
	}
	return findings, err
}

func saveSnapshot(c *browse.Client, _ struct{}) (string, error) {
	v, err := c.Local("BGSAVE")
	return watch.Printable(v.Text()), err
}

// publish returns the number of subscribers on this server that have received the message.
func publish(c *browse.Client, q struct{ Channel, Message []byte }) (int64, error) {
	v, err := c.Local("PUBLISH", string(q.Channel), string(q.Message))
	return v.Int, err
}
