package remote

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"hyperkv/resp"
)

// AskOnce sends one command in a database, on a connection of its own. Errors of the server are replies.
//
// Deprecated: use Dial and Ask.
func AskOnce(ctx context.Context, s Server, who Login, patience time.Duration, database int, words []string) (resp.Value, error) {
	c, err := Dial(ctx, s, who, patience)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	if database != 0 {
		if reply, err := Ask(c, "SELECT", strconv.Itoa(database)); err != nil || reply.Err() != nil {
			return reply, err
		}
	}
	return Ask(c, words...)
}

// PrintRaw prints each element of a reply on a line of its own, without quotes or types, as redis-cli does into a pipe.
//
// Deprecated: print the Text of each element.
func PrintRaw(w io.Writer, v resp.Value) {
	if len(v.Elems) == 0 {
		fmt.Fprintln(w, v.Text())
	}
	for _, element := range v.Elems {
		PrintRaw(w, element)
	}
}
