package archiving

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"

	"hyperkv/internal/quantity"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
)

// VerifyOptions say what is verified, and how.
type VerifyOptions struct {
	Backup int // the number of a chain; 0 for all
	// Scratch is where each is restored for a moment; empty for the system's temporary folder.
	// With ChecksumsOnly none is.
	Scratch       string
	ChecksumsOnly bool
}

// Verify reads each chain, restores its last second and checks that as a start would read it.
func (p *Place) Verify(ctx context.Context, o VerifyOptions) error {
	a, err := archive.Open(ctx, p.Store, p.Key)
	if err != nil {
		return err
	}
	chains, err := Choice{Backup: o.Backup}.chainsOf(a, p.command("list"))
	if err != nil {
		return err
	}
	failed := 0
	for i := range chains {
		var what string
		if o.ChecksumsOnly {
			what, err = p.readChain(ctx, a, &chains[i])
		} else {
			what, err = p.tryChain(ctx, a, &chains[i], o.Scratch)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			failed, what = failed+1, "FAILED: "+err.Error()
		}
		p.say("backup %d: %s", chains[i].Number, what)
	}
	if failed > 0 {
		return fmt.Errorf(`%d of %s in %s could not be verified: see above. If that is damage, add --full to the next backup, which then begins anew`,
			failed, quantity.Of(uint64(len(chains)), "backup"), a)
	}
	if err := a.CheckCopy(ctx); err != nil {
		return err
	}
	p.say("%s: ok", a)
	return nil
}

func (p *Place) tryChain(ctx context.Context, a *archive.Archive, c *archive.Chain, scratch string) (string, error) {
	dir, err := os.MkdirTemp(scratch, "hyperkv-verify-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	if err := p.unpack(ctx, a, c, math.MaxInt64, dir); err != nil {
		return "", err
	}
	return datatools.Verify(p.Out, p.Meter, dir)
}

func (p *Place) readChain(ctx context.Context, a *archive.Archive, c *archive.Chain) (string, error) {
	entries, err := a.Entries(ctx, c)
	if err != nil {
		return "", err
	}
	p.Meter.Begin("reading backup "+strconv.Itoa(c.Number), bytesOf(entries))
	return quantity.Bytes(c.Bytes) + "; all checksums are right", a.Read(ctx, entries, func(_ int, _ archive.Part, content io.Reader) error {
		_, err := io.Copy(io.Discard, p.Meter.Reader(content))
		return err
	})
}
