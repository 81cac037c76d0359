package engine

import (
	"cmp"

	"hyperkv/engine/internal/tenantshare"
	"hyperkv/engine/internal/users"
)

const ownersUnsaved = "a deleted user has lost its function libraries, but only the next snapshot saves that"

// endOwnership takes their function libraries from users that are deleted, so that a later user of the same name does not get them.
// Libraries belong to the dataset, so a replica leaves that to its primary, and a node to the Scratch that has tried the command.
func (e *Engine) endOwnership(deleted []*users.Account) {
	if len(deleted) == 0 || e.Scripting() == nil || e.followsPrimary() || e.cluster != nil && !e.tenants.triesCommand.Load() {
		return
	}
	var owners []string
	for _, account := range deleted {
		owners = append(owners, tenantshare.OwnerOf(account.Name()))
	}
	names := e.Scripting().Disown(owners)
	if len(names) == 0 || e.cluster != nil {
		return
	}
	// The ACL command is no write, and may run inside EXEC. So a client of its own tells the AOF and the replicas.
	client, err := e.NewClient()
	if err != nil {
		e.Log.Warn(ownersUnsaved, "err", err)
		return
	}
	end := func() { _ = client.Close() } // it cannot fail
	if !e.Background(func() { defer end(); e.reloadLibraries(client, names) }, end) {
		end()
	}
}

func (e *Engine) reloadLibraries(client *Client, names []string) {
	for _, name := range names {
		source, exists := e.Scripting().Libraries()[name]
		if !exists {
			continue
		}
		reply, err := client.Do("FUNCTION", "LOAD", "REPLACE", source)
		if err = cmp.Or(err, reply.Err()); err != nil {
			e.Log.Warn(ownersUnsaved, "library", name, "err", err)
		}
	}
}
