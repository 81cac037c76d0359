package migrate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"hyperkv/internal/client"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// Sync is a running server as a Source: it is asked for its dataset as replicas ask, by SYNC.
type Sync struct {
	Address Address
	// Wrap, if set, comes between the stream and its reader; size is how much will come, 0
	// if the server has not said so.
	Wrap func(src io.Reader, size int64) io.Reader
	// Note, if set, is told what the file has that nobody here can read, and that is left out.
	Note func(what string)
	// Lacks, if set, is told in the place of Note what the server says that it has left out.
	Lacks func(what string)
	// Unsupported, if set, is told of each array and module value, which is then skipped. Otherwise such a value is an error.
	Unsupported func(k *rdb.Key, what string)
	// Native asks a HyperKV also for what no Redis knows, such as the TTLs of set members. Other servers ignore it.
	Native bool

	// unlessOwn, if set, is why a snapshot may be that of one node of many, unless a HyperKV has sent it.
	unlessOwn error
}

// Copy implements Source.
func (s Sync) Copy(ctx context.Context, t Target) error {
	return s.stream(ctx, func(src io.Reader) error { return s.copyStream(ctx, src, t) })
}

func (s Sync) copyStream(ctx context.Context, src io.Reader, t Target) error {
	f, err := rdb.OpenFile(src)
	if err != nil {
		return err
	}
	f.PassedOver, f.Lacks, f.Unsupported, f.Native = s.Note, s.Lacks, s.Unsupported, s.Native
	doubt := s.unlessOwn
	f.Aux = func(name, _ string) error {
		if name == rdb.AuxSync {
			doubt = nil
		}
		return nil
	}
	if err := copyFile(ctx, f, t); err != nil || doubt == nil {
		return err
	}
	return fmt.Errorf("the server may be one node of a Redis Cluster, whose other nodes cannot be found: %w", doubt)
}

// Save writes the RDB file that the server sends as it is, and looks whether it is whole.
func (s Sync) Save(ctx context.Context, out io.Writer, t Target) error {
	s.Note = nil // what the reader passes over stays in the file
	return s.stream(ctx, func(src io.Reader) error { return s.copyStream(ctx, io.TeeReader(src, out), t) })
}

func (s Sync) stream(ctx context.Context, read func(src io.Reader) error) error {
	c, err := dial(ctx, s.Address)
	if err != nil {
		return err
	}
	defer c.Close()
	var wishes [][]string
	if s.Native {
		wishes = append(wishes, []string{"REPLCONF", "capa", "hyperkv"})
	}
	src, size, err := requestDataset(c, wishes...)
	if err == nil {
		if s.Wrap != nil {
			src = s.Wrap(src, size)
		}
		err = read(src)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Address.Host, whatServerDid(err))
	}
	return nil
}

// CopyNative shows t the dataset of the HyperKV at a connection, with what no Redis knows.
func CopyNative(ctx context.Context, c *client.Conn, t Target) error {
	return copyNative(ctx, c, t, nil)
}

// CopyPartial is CopyNative for a cluster in which groups may have no leader. It returns the slots of which no replica
// was in reach, and those that were read from a replica without a leader, each as in "0-99,200-299".
func CopyPartial(ctx context.Context, c *client.Conn, t Target) (missing, unconfirmed string, err error) {
	if _, err := runCommand(c, "REPLCONF", "capa", "hyperkv-partial"); err != nil {
		return "", "", fmt.Errorf("REPLCONF: %w", err)
	}
	err = copyNative(ctx, c, t, func(name, value string) error {
		switch name {
		case rdb.AuxMissingSlots:
			missing = value
		case rdb.AuxUnconfirmedSlots:
			unconfirmed = value
		}
		return nil
	})
	return missing, unconfirmed, err
}

func copyNative(ctx context.Context, c *client.Conn, t Target, aux func(name, value string) error) error {
	if _, err := runCommand(c, "REPLCONF", "capa", "hyperkv"); err != nil {
		return fmt.Errorf("REPLCONF: %w", err)
	}
	src, _, err := requestDataset(c)
	if err != nil {
		return whatServerDid(err)
	}
	f, err := rdb.OpenFile(src)
	if err == nil {
		f.Native, f.Aux = true, aux
		err = copyFile(ctx, f, t)
	}
	return whatServerDid(err)
}

// markBytes is the length of the mark that ends a stream of unknown length.
const markBytes = 40

// requestDataset asks for the dataset, and returns the stream that it comes in. The server may refuse the options.
func requestDataset(c *client.Conn, options ...[]string) (src io.Reader, size int64, err error) {
	// Who sends from memory asks for a mark, and who sends nothing behind the file saves
	// the trouble of collecting it. Old servers do not know the second.
	options = append(options, []string{"REPLCONF", "capa", "eof"}, []string{"REPLCONF", "rdb-only", "1"})
	if keyspace, err := c.Do("INFO", "keyspace"); err == nil && membersExpire(keyspace.Text()) {
		options = append(options, []string{"REPLCONF", "version", valkeyVersion})
	}
	for _, option := range options {
		var refused resp.Error
		if _, err := c.Do(option...); err != nil && !errors.As(err, &refused) {
			return nil, 0, err
		}
	}
	if _, err := io.WriteString(c, "SYNC\r\n"); err != nil {
		return nil, 0, err
	}
	in := bufio.NewReaderSize(c, 64<<10)
	line := ""
	for line == "" { // while it prepares it sends line ends
		if line, err = in.ReadString('\n'); err != nil {
			return nil, 0, err
		}
		line = strings.TrimRight(line, "\r\n")
	}
	if line[0] == '-' {
		return nil, 0, fmt.Errorf("SYNC: %s", line[1:])
	}
	if mark, ok := strings.CutPrefix(line, "$EOF:"); ok && len(mark) == markBytes {
		return &untilMark{src: in, mark: []byte(mark)}, 0, nil
	}
	if digits, ok := strings.CutPrefix(line, "$"); ok {
		if size, err := strconv.ParseInt(digits, 10, 64); err == nil && size > 0 {
			return &exactly{src: in, left: size}, size, nil
		}
	}
	return nil, 0, fmt.Errorf("SYNC was answered with %.60q", line)
}

// valkeyVersion is the one whose files have room for all that a Valkey can hold.
const valkeyVersion = "10.0.0"

// membersExpire says of the keyspace of a server that it is one of a Valkey, and has fields or
// members that expire. Then Valkey sends a dataset only to who says to be new enough, in a file
// that no Redis reads; all else it sends in one that Redis 7.2 does.
func membersExpire(keyspace string) bool {
	for _, line := range strings.Split(keyspace, "\r\n") {
		if _, count, ok := strings.Cut(line, ",keys_with_volatile_items="); ok && !strings.HasPrefix(count, "0") {
			return true
		}
	}
	return false
}

// exactly reads so many bytes.
type exactly struct {
	src  io.Reader
	left int64
}

func (e *exactly) Read(p []byte) (int, error) {
	if e.left == 0 {
		return 0, io.EOF
	}
	n, err := e.src.Read(p[:min(int64(len(p)), e.left)])
	if e.left -= int64(n); err == io.EOF && e.left > 0 {
		err = errBroken
	}
	return n, err
}

var errBroken = errors.New("the server has closed the connection before all was there")

// untilMark reads up to a mark, which is nowhere before the end.
type untilMark struct {
	src  *bufio.Reader
	mark []byte
	over bool
}

func (u *untilMark) Read(p []byte) (int, error) {
	if u.over || len(p) == 0 {
		return 0, io.EOF
	}
	some, err := u.src.Peek(len(u.mark))
	if err != nil {
		if err == io.EOF {
			err = errBroken
		}
		return 0, err
	}
	some, _ = u.src.Peek(u.src.Buffered())
	n := len(some) - len(u.mark) + 1 // of which no mark can begin behind
	if at := bytes.Index(some, u.mark); at >= 0 {
		n = at
		if n == 0 {
			u.over = true
			_, _ = u.src.Discard(len(u.mark))
			return 0, io.EOF
		}
	}
	n = copy(p, some[:n])
	_, _ = u.src.Discard(n)
	return n, nil
}
