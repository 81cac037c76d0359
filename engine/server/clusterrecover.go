package server

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// CLUSTER RECOVER DRYRUN | FORCE [EMPTY] LOST node [node ...]
//
// The command needs no meta group, and runs by the users that the node has stored.
func clusterRecover(r *request, w *resp.Writer) error {
	var q topology.RecoveryRequest
	words := r.words
	take := func(word string) bool {
		is := len(words) > 0 && strings.EqualFold(words[0], word)
		if is {
			words = words[1:]
		}
		return is
	}
	if q.Force = take("FORCE"); !q.Force && !take("DRYRUN") {
		return resp.ErrSyntax
	}
	if q.Empty = take("EMPTY"); !take("LOST") || len(words) == 0 {
		return resp.ErrSyntax
	}
	q.Lost = words
	plan, err := r.engine.Cluster().Recover(context.Background(), q)
	switch {
	case errors.Is(err, topology.ErrUnsettled):
		return resp.Error("TRYAGAIN " + err.Error())
	case err != nil:
		return resp.Error("ERR " + strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	text, _ := json.Marshal(plan) // numbers and texts cannot fail
	return w.Bulk(text)
}
