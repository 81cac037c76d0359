package connection

import (
	"bytes"
	"slices"

	"hyperkv/engine"
	"hyperkv/resp"
)

// noRedirection is the answer where no client gets another's invalidations.
const noRedirection = -1

// trackingOptions are the arguments of CLIENT TRACKING behind ON or OFF.
type trackingOptions struct {
	redirect                 int64
	broadcast, optIn, optOut bool
	noLoop                   bool
	prefixes                 [][]byte
}

func (o *trackingOptions) parse(c *engine.Context) error {
	for i := 3; i < len(c.Args); i++ {
		arg, more := c.Args[i], i+1 < len(c.Args)
		switch {
		case resp.WordIs(arg, "REDIRECT") && more:
			i++
			if o.redirect != 0 {
				return resp.Error("ERR A client can only redirect to a single other client")
			}
			id, ok := resp.ParseInt(c.Args[i])
			if !ok {
				return resp.ErrNotInteger
			}
			if to := c.Engine.Client(id); to == nil || !mayRedirect(c.Session, to) {
				return resp.Error("ERR The client ID you want redirect to does not exist")
			}
			o.redirect = id
		case resp.WordIs(arg, "BCAST"):
			o.broadcast = true
		case resp.WordIs(arg, "OPTIN"):
			o.optIn = true
		case resp.WordIs(arg, "OPTOUT"):
			o.optOut = true
		case resp.WordIs(arg, "NOLOOP"):
			o.noLoop = true
		case resp.WordIs(arg, "PREFIX") && more:
			i++
			o.prefixes = append(o.prefixes, c.Args[i])
		default:
			return resp.ErrSyntax
		}
	}
	return nil
}

// prefixesMax bounds the work of comparing prefixes with each other, and with each key that changes.
const prefixesMax = 1000

const errPrefixes resp.Error = "ERR a client can have at most 1000 prefixes"

// check refuses options that exclude each other, and prefixes that overlap with each other or with
// those that the client has.
func (o *trackingOptions) check(had [][]byte) error {
	switch {
	case !o.broadcast && len(o.prefixes) > 0:
		return resp.Error("ERR PREFIX option requires BCAST mode to be enabled")
	case o.broadcast && (o.optIn || o.optOut):
		return resp.Error("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case o.optIn && o.optOut:
		return resp.Error("ERR You can't specify both OPTIN mode and OPTOUT mode")
	}
	if len(had)+len(o.prefixes) > prefixesMax {
		return errPrefixes
	}
	for i, a := range o.prefixes {
		for _, b := range had {
			if bytes.HasPrefix(a, b) || bytes.HasPrefix(b, a) {
				return resp.Error("ERR Prefix '" + shown(a) + "' overlaps with an existing prefix '" + shown(b) +
					"'. Prefixes for a single client must not overlap.")
			}
		}
		for _, b := range o.prefixes[i+1:] {
			if bytes.HasPrefix(a, b) || bytes.HasPrefix(b, a) {
				return resp.Error("ERR Prefix '" + shown(a) + "' overlaps with another provided prefix '" + shown(b) +
					"'. Prefixes for a single client must not overlap.")
			}
		}
	}
	return nil
}

// CLIENT TRACKING ON | OFF [option ...]
func clientTracking(c *engine.Context) error {
	var options trackingOptions
	if err := options.parse(c); err != nil {
		return err
	}
	on, err := onOff(c.Args[2])
	if err != nil {
		return err
	}
	if !on {
		c.Session.Untrack()
		return c.Reply.OK()
	}
	var had [][]byte
	if now, _ := c.Session.Tracking(); now != nil {
		if err := options.fits(now); err != nil {
			return err
		}
		had = now.Prefixes
	}
	if err := options.check(had); err != nil {
		return err
	}
	c.Session.Track(engine.TrackingOptions{
		Redirect: options.redirect, Broadcast: options.broadcast, OptIn: options.optIn, OptOut: options.optOut, NoLoop: options.noLoop,
		Prefixes: options.allPrefixes(had),
	})
	return c.Reply.OK()
}

// mayRedirect keeps a confined user from sending messages to a neighbour's connection: the receiver has to be confined too, with a
// database in common.
func mayRedirect(from, to *engine.Session) bool {
	sender, receiver := from.Account(), to.Account()
	switch {
	case sender == nil || sender == receiver || !sender.User().Confined():
		return true
	case receiver == nil:
		return false
	}
	databases, _ := receiver.User().Databases()
	return slices.ContainsFunc(databases, sender.User().MayUseDatabase)
}

// fits refuses options that are against those in force.
func (o *trackingOptions) fits(now *engine.TrackingOptions) error {
	switch {
	case now.Broadcast != o.broadcast:
		return resp.Error("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	case now.OptIn && o.optOut || now.OptOut && o.optIn:
		return resp.Error("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	}
	return nil
}

// allPrefixes are those that the client has had and those that it gives, or the empty one for all keys
// if it gives none.
func (o *trackingOptions) allPrefixes(had [][]byte) [][]byte {
	all := slices.Clone(had)
	for _, prefix := range o.prefixes {
		all = append(all, bytes.Clone(prefix))
	}
	isEmpty := func(prefix []byte) bool { return len(prefix) == 0 }
	if o.broadcast && len(o.prefixes) == 0 && !slices.ContainsFunc(had, isEmpty) {
		all = append(all, nil)
	}
	return all
}

// CLIENT CACHING YES | NO
func clientCaching(c *engine.Context) error {
	now, _ := c.Session.Tracking()
	if now == nil {
		return resp.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	}
	switch {
	case resp.WordIs(c.Args[2], "YES"):
		if !now.OptIn {
			return resp.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
		}
		c.Session.Cache(true)
	case resp.WordIs(c.Args[2], "NO"):
		if !now.OptOut {
			return resp.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
		}
		c.Session.Cache(false)
	default:
		return resp.ErrSyntax
	}
	return c.Reply.OK()
}

// redirection is which client is told of changes instead of another: 0 for none, noRedirection
// where nobody is told.
func redirection(o *engine.TrackingOptions) int64 {
	if o == nil {
		return noRedirection
	}
	return o.Redirect
}

// CLIENT GETREDIR
func clientGetRedir(c *engine.Context) error {
	now, _ := c.Session.Tracking()
	return c.Reply.Int(redirection(now))
}

// CLIENT TRACKINGINFO
func clientTrackingInfo(c *engine.Context) error {
	o, broken := c.Session.Tracking()
	var flags []string
	var prefixes [][]byte
	add := func(flag string, yes bool) {
		if yes {
			flags = append(flags, flag)
		}
	}
	if o == nil {
		add("off", true)
	} else {
		yes, given := c.Session.Caching()
		add("on", true)
		add("bcast", o.Broadcast)
		add("optin", o.OptIn)
		add("caching-yes", o.OptIn && given && yes)
		add("optout", o.OptOut)
		add("caching-no", o.OptOut && given && !yes)
		add("noloop", o.NoLoop)
		add("broken_redirect", broken)
		prefixes = o.Prefixes
	}
	w := c.Reply
	w.Map(3)
	w.BulkString("flags")
	w.Set(len(flags))
	for _, flag := range flags {
		w.BulkString(flag)
	}
	w.BulkString("redirect")
	w.Int(redirection(o))
	w.BulkString("prefixes")
	w.Array(len(prefixes))
	for _, prefix := range prefixes {
		w.Bulk(prefix)
	}
	return nil
}
