package scripting

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/engine/internal/tenantshare"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A tenant, here a user that is engine.LimitedToOwn, sees and changes only the libraries that it owns. All other users
// are the operator, who sees and changes all.
//
//   - A library belongs to whoever has loaded it. A library that the operator replaces becomes the operator's, or a tenant could
//     take a name first and so read the operator's code.
//   - A tenant that loads exactly the source of another's library becomes one more owner, and stops being one when it deletes the
//     library. So several tenants can run one application, and an application can load a library that is stored without owners.
//   - Ownership ends when the user is deleted. The library stays, since others may call its functions.
//   - Only a sole owner changes the source, since a function runs with the rights of its caller.
//
// Outside the shelf, the owners are a comment in the last line of the source. So every file, replica, node and tool that carries a
// library carries its owners, also Redis and older versions. Such a line in a tenant's source is ignored.

const (
	ownersPrefix  = "\n-- hyperkv-owners: "
	operatorOwner = "operator"

	// A cluster's libraries are part of its topology, which has to fit into one message. These bound the sources of one tenant,
	// and of all tenants.
	clusterOwnerBytesMax   = 1 << 20
	clusterTenantsBytesMax = 4 << 20

	errClusterLibraries resp.Error = "OOM in a cluster, the function libraries of a tenant may have 1 MiB of source, and those of all tenants 4 MiB"
	errNoLibrary        resp.Error = "ERR Library not found"
)

var ownerWords = regexp.MustCompile(`^(?:(?:operator|user:[\w.~%+-]*) ?)+\n?$`)

// cutOwners is the inverse of library.stored. Of several such lines the last counts, and none stays in the source.
func cutOwners(stored string) (source string, owners []string) {
	for source = stored; ; {
		at := strings.LastIndex(source, ownersPrefix)
		if at < 0 || !ownerWords.MatchString(source[at+len(ownersPrefix):]) {
			break
		}
		if owners == nil {
			owners = strings.Fields(strings.Clone(source[at+len(ownersPrefix):]))
		}
		source = source[:at]
	}
	if owners != nil {
		source = strings.Clone(source) // only its length counts towards limits
	}
	return source, sortedOwners(owners)
}

func sortedOwners(owners []string) []string {
	slices.Sort(owners)
	if owners = slices.Compact(owners); len(owners) == 0 || len(owners) == 1 && owners[0] == operatorOwner {
		return nil
	}
	return owners
}

func (l *library) ownerList() string { return strings.Join(l.owners, " ") }

// stored is the source with the line of the owners.
func (l *library) stored() string {
	if l.owners == nil {
		return l.source
	}
	return l.source + ownersPrefix + l.ownerList()
}

func (l *library) ownedBy(owner string) bool { return slices.Contains(l.owners, owner) }

func (l *library) isOperators() bool { return l.owners == nil || l.ownedBy(operatorOwner) }

// withOwners returns a copy of the library, which is not on the shelf.
func (l *library) withOwners(owners []string) *library {
	other := &library{name: l.name, source: l.source, program: l.program, bytes: l.bytes, owners: sortedOwners(owners)}
	for _, f := range l.functions {
		copied := *f
		copied.library, other.functions = other, append(other.functions, &copied)
	}
	return other
}

// ownerFor returns the tenant to whose libraries or scripts a command is limited, "" for the operator.
func ownerFor(s *engine.Session, command string) string {
	if u := engine.LimitedToOwn(s, command); u != nil {
		return tenantshare.OwnerOf(u.Name())
	}
	return ""
}

// seenBy returns the libraries of a tenant, or with "" all, by name.
func (s *shelf) seenBy(owner string) []*library {
	return slices.DeleteFunc(s.sorted(), func(l *library) bool { return owner != "" && !l.ownedBy(owner) })
}

// Disown implements engine.Scripting.
func (k *keeper) Disown(owners []string) (names []string) {
	s := &k.shelf
	s.changing.Lock()
	defer s.changing.Unlock()
	var leaving, coming []*library
	for _, l := range s.libraries {
		if others := l.ownersBut(owners...); len(others) < len(l.owners) {
			leaving, coming, names = append(leaving, l), append(coming, l.withOwners(others)), append(names, l.name)
		}
	}
	s.exchange(leaving, coming)
	return names
}

func (l *library) ownersBut(some ...string) []string {
	return slices.DeleteFunc(slices.Clone(l.owners), func(owner string) bool { return slices.Contains(some, owner) })
}

// ownedMachines run the libraries that have the same tenants for owners. What these libraries keep in their variables so takes
// no memory from other libraries.
type ownedMachines struct {
	pool
	libraries int // guarded by shelf.changing
}

func (s *shelf) assignMachines(l *library) {
	if l.isOperators() {
		return
	}
	if l.machines = s.owned[l.ownerList()]; l.machines == nil {
		l.machines = new(ownedMachines)
		l.machines.init(len(s.keeper.callers.loops), s.keeper.callers.new)
		s.owned[l.ownerList()] = l.machines
	}
	l.machines.libraries++
}

func (s *shelf) releaseMachines(l *library) {
	if l.machines == nil {
		return
	}
	if l.machines.libraries--; l.machines.libraries == 0 {
		delete(s.owned, l.ownerList())
	}
}

// A tenantChange is a tenant's FUNCTION LOAD, RESTORE, DELETE or FLUSH. Its effects are commands of the operator.
type tenantChange struct {
	*shelf
	call   *shard.Call
	owner  string
	bounds compileBounds
	// coming take the place of the libraries with their names.
	coming, deleted []*library
}

// tenantChangeOf returns nil for a command of the operator, the log or a primary.
func tenantChangeOf(c *shard.Call, command string) *tenantChange {
	if c.Client == nil || c.Client.Primary {
		return nil
	}
	session, _ := c.Client.Session.(*engine.Session)
	if session == nil {
		return nil
	}
	owner := ownerFor(session, command)
	if owner == "" {
		return nil
	}
	return &tenantChange{shelf: shelfOf(c), call: c, owner: owner, bounds: boundsOf(c).within(engine.ScriptShare(session))}
}

// load adds libraries, and with flush gives up the tenant's others. It returns the name of the last library.
func (t *tenantChange) load(sources []string, flush, replace bool) (name string, err error) {
	t.changing.Lock()
	defer t.changing.Unlock()
	named, bytes := map[string]bool{}, 0
	for _, source := range sources {
		l, err := t.prepare(source, flush || replace)
		if err != nil {
			return "", err
		}
		if bytes += t.bytesOf(l); t.exceedsShare(bytes) { // before more is compiled
			return "", t.errShare()
		}
		if name, named[l.name] = l.name, true; l != t.libraries[l.name] {
			t.coming = append(t.coming, l)
		}
	}
	for _, l := range t.seenBy(t.owner) {
		switch {
		case named[l.name]:
		case flush:
			t.giveUp(l)
		default:
			bytes += t.bytesOf(l)
		}
	}
	switch {
	case len(sources) == 0:
	case t.exceedsShare(bytes):
		return "", t.errShare()
	case t.keeper.engine.Cluster() != nil && !t.fitsTopology():
		return "", errClusterLibraries
	}
	return name, t.commit()
}

// prepare returns the library that the shelf is to have for a source, which may be the one that the shelf has.
func (t *tenantChange) prepare(source string, replace bool) (*library, error) {
	l, err := compileLibrary(source)
	if err != nil {
		return nil, err
	}
	l.owners = []string{t.owner}
	old := t.libraries[l.name]
	switch same := old != nil && old.source == l.source; {
	case old == nil:
	case same && old.owners == nil:
		return old.withOwners([]string{operatorOwner, t.owner}), nil
	case same && !old.ownedBy(t.owner):
		return old.withOwners(slices.Concat(old.owners, l.owners)), nil
	case !replace && !(same && t.takesRepeats()):
		return nil, resp.Error("ERR Library '" + l.name + "' already exists")
	case slices.Equal(old.owners, l.owners):
	case same:
		return old, nil
	default:
		return nil, resp.Error("NOPERM Library '" + l.name + "' belongs to another user: choose another name, or have an operator delete the library")
	}
	bounds := t.bounds
	if most := bounds.share.CompileBytes; most > 0 {
		bounds.memoryMax = min(cmp.Or(bounds.memoryMax, most), most)
	}
	return l, newCaller(t.keeper).learn(l, &bounds) // a machine in use would count the memory of its libraries
}

// bytesOf is what a library takes of the tenant's share.
func (t *tenantChange) bytesOf(l *library) int {
	if l.isOperators() {
		return 0
	}
	return l.bytes + libraryRoom
}

func (t *tenantChange) exceedsShare(bytes int) bool {
	return t.bounds.share.Bytes > 0 && bytes > t.bounds.share.Bytes
}

func (t *tenantChange) errShare() error {
	return resp.Error("OOM the function libraries would take more than a quarter of 'maxmemory' of " + t.bounds.share.Tenant)
}

// fitsTopology reports whether the libraries keep to a cluster's bounds after the change, or do not grow by it.
func (t *tenantChange) fitsTopology() bool {
	own, all := 0, 0
	count := func(l *library, sign int) {
		if l == nil || l.isOperators() {
			return
		}
		bytes := sign * (len(l.name) + len(l.source) + libraryRoom)
		if all += bytes; l.ownedBy(t.owner) {
			own += bytes
		}
	}
	for _, l := range t.coming {
		count(l, 1)
		count(t.libraries[l.name], -1)
	}
	for _, l := range t.deleted {
		count(l, -1)
	}
	grows := all > 0
	for _, l := range t.libraries {
		count(l, 1)
	}
	return !grows || own <= clusterOwnerBytesMax && all <= clusterTenantsBytesMax
}

func (t *tenantChange) delete(name string) error {
	t.changing.Lock()
	defer t.changing.Unlock()
	switch l := t.libraries[name]; {
	case l != nil && l.ownedBy(t.owner):
		t.giveUp(l)
	case l != nil || !t.takesRepeats():
		return errNoLibrary
	}
	return t.commit()
}

// giveUp deletes a library of the tenant, or leaves the library to its other owners.
func (t *tenantChange) giveUp(l *library) {
	if others := l.ownersBut(t.owner); len(others) > 0 {
		t.coming = append(t.coming, l.withOwners(others))
	} else {
		t.deleted = append(t.deleted, l)
	}
}

// commit changes the shelf, and names the effects. t.changing is held.
func (t *tenantChange) commit() error {
	if len(t.coming)+len(t.deleted) == 0 {
		return nil
	}
	if err := t.install(t.coming, t.deleted); err != nil {
		return err
	}
	for _, l := range t.deleted {
		t.call.Effect(wordFunction, wordDelete, []byte(l.name))
	}
	if len(t.coming) > 0 { // in one command, because a function may go from one library to another
		t.call.Effect(wordFunction, wordRestore, dump(t.coming, true), wordReplace)
	}
	t.call.CountChanges(1)
	return nil
}

// dump returns the payload of FUNCTION DUMP.
func dump(libraries []*library, withOwners bool) []byte {
	w := rdb.NewWriter(nil, dumpVersion)
	for _, l := range libraries {
		if withOwners {
			w.Function([]byte(l.stored()))
		} else {
			w.Function([]byte(l.source))
		}
	}
	return w.Payload()
}
