package server

import (
	"crypto/subtle"
	"slices"
	"strconv"

	"hyperkv/engine"
	"hyperkv/engine/internal/proxynote"
	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// ASKING
//
// Nobody is sent ASK: slots change hands at one moment.
func asking(c *engine.Context) error {
	c.Session.SpeakCluster()
	return c.Reply.OK()
}

// READONLY, READWRITE
//
// Outside a cluster Redis refuses both, and Valkey accepts them. There they matter only to a client that has sent CLIENT CAPA
// redirect, which Redis does not have. So such a client gets Valkey's reply, and any other client gets that of Redis.
func readFollowers(on bool) func(*engine.Context) error {
	return func(c *engine.Context) error {
		if c.Engine.Cluster() != nil {
			c.Session.SpeakCluster()
		} else if !c.Session.Info().AcceptsRedirects {
			return resp.ErrNoCluster
		}
		c.Session.SetReadOnly(on)
		return c.Reply.OK()
	}
}

// CLUSTER PROXY ANEW | AS token user database protocol level notouch
// CLUSTER PROXY SCRIPT source
// CLUSTER PROXY GROUP group [note]
// CLUSTER PROXY PAGE handovers
// CLUSTER PROXY WAIT milliseconds
//
// After a refusal the connection is closed: what was sent behind it must not run for somebody else.
func clusterProxy(c *engine.Context) error {
	s, word, ok := c.Session, string(c.Args[2]), false
	switch {
	case word == "ANEW" || word == "AS":
		ok = actFor(c, word == "ANEW")
	case !s.Proxied():
	case word == "SCRIPT":
		engine.RememberScript(s, c.Args[3])
		ok = true
	case word == "GROUP" && len(c.Args) > proxynote.At:
		return answerNote(c, c.Args[proxynote.At:])
	case word == "GROUP":
		group, err := strconv.Atoi(string(c.Args[3]))
		if ok = err == nil && group >= 0 && group < len(c.Engine.Shards.Shards); ok {
			s.Confine(group)
		}
	case word == "PAGE":
		handovers, err := strconv.ParseUint(string(c.Args[3]), 10, 64)
		if ok = err == nil; ok {
			c.ExpectPage(handovers)
		}
	case word == "WAIT":
		var millis int64
		if millis, ok = resp.ParseInt(c.Args[3]); ok {
			c.ExpectWait(millis)
		}
	}
	if !ok {
		s.CloseAfterReply()
		return resp.Error("NOPERM CLUSTER PROXY is for other nodes, and for users that this one has too")
	}
	return c.Reply.OK()
}

// answerNote ignores a note that it does not know, as an older node does.
func answerNote(c *engine.Context, note [][]byte) error {
	switch client := c.Session.Shard(); string(note[0]) {
	case proxynote.Calls:
		return c.ReportScriptCalls()
	case proxynote.Pin:
		ageNanos, _ := resp.ParseInt(note[len(note)-1])
		client.PinnedAt = clock.Monotonic() - ageNanos
	case proxynote.Unpin:
		err := c.Engine.Shards.CheckPin(c.Session.DB(), client.PinnedAt)
		if client.PinnedAt = 0; err != nil {
			return err
		}
	}
	return c.Reply.OK()
}

func actFor(c *engine.Context, anew bool) bool {
	if len(c.Args) != 9 || subtle.ConstantTimeCompare(c.Args[3], []byte(c.Engine.Cluster().Token())) != 1 {
		return false
	}
	database, err := strconv.Atoi(string(c.Args[5]))
	proto, _ := strconv.Atoi(string(c.Args[6]))
	level := slices.Index(engine.ReadLevels, string(c.Args[7]))
	return err == nil && database >= 0 && database < c.Engine.Config().Databases && (proto == 2 || proto == 3) && level >= 0 &&
		c.Session.ActFor(engine.Caller{
			User: string(c.Args[4]), Database: database, Proto: proto, Level: engine.ReadLevel(level), NoTouch: string(c.Args[8]) == "true",
		}, anew)
}
