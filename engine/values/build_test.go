package values_test

import (
	"errors"
	"testing"

	"hyperkv/engine/keys"
	"hyperkv/engine/lists"
	"hyperkv/engine/values"
	"hyperkv/internal/familykit"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// Programs show a Builder the parts of a value themselves.
func TestBuilderIsShownValues(t *testing.T) {
	h := familykit.NewHandlers(t, familykit.Options{}, keys.Family, lists.Family)
	h.Set.NewExclusive().Run(false, func(c *shard.Call) {
		b := values.Builder{Call: c}
		c.Begin(0, nil)
		f := func(key string, show func() error, want error) {
			t.Helper()
			b.Key = []byte(key)
			b.Begin(rdb.TypeString)
			err := show()
			if err == nil {
				err = b.End()
			} else {
				b.Abandon()
			}
			if !errors.Is(err, want) || b.Built() != (want == nil) {
				t.Errorf("%s: %v, and built is %v", key, err, b.Built())
			}
		}
		a := []byte("a")
		f("string", func() error { return b.String(a) }, nil)
		f("list", func() error { return errors.Join(b.ListElement(a), b.ListElement(a)) }, nil)
		f("set", func() error { return b.SetMember(a, 0) }, nil)
		f("zset", func() error { return b.ZSetMember(a, 1) }, nil)
		f("hash", func() error { return b.HashField(a, a, 0) }, nil)
		f("stream", func() error {
			return errors.Join(b.StreamState(rdb.StreamState{}), b.StreamGroup(rdb.StreamGroup{Name: a}))
		}, nil)
		f("list", func() error { return errors.Join(b.SetMember(a, 0), b.SetMember(a, 0)) }, rdb.ErrDuplicate)
		f("list", func() error { return errors.Join(b.ZSetMember(a, 1), b.ZSetMember(a, 2)) }, rdb.ErrDuplicate)
	})
	c := h.Client(t)
	for _, name := range []string{"string", "list", "set", "zset", "hash", "stream"} {
		testkit.Expect(t, c, name, "TYPE", name)
	}
	testkit.Expect(t, c, "(integer) 2", "LLEN", "list")
}
