package engine

import (
	"math/bits"
	"strconv"
	"strings"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// The gate refuses what a client, a script or the server may not do at the moment. Each refusal is one row of gateRules,
// and the first rule that refuses gives the reply. A rule is consulted only if all three of these hold:
//
//   - it is for the caller: a client, a script, and so on;
//   - it applies to the flags of the command;
//   - it is active: the state of the server or the session is such that it might refuse. As a rule, none is.
//
// The fast path asks whether any rule is both applicable and active, and leaves the command to the gate if one is. So the fast
// path cannot skip a refusal that the gate would make.

// A ruleSet has one bit for each row of gateRules, in the order of the rows.
type ruleSet uint32

const (
	ruleProtected ruleSet = 1 << iota
	ruleLogin
	ruleNoMulti
	rulePermission
	ruleScriptPermission
	ruleReadOnlyScript
	ruleScriptSlot
	ruleScriptMessages
	ruleScriptRecord
	ruleRedirectWrite
	ruleRedirectRead
	ruleTenant
	ruleScriptTenant
	ruleScriptQuota
	ruleMemory
	ruleNothingToEvict
	ruleMemoryToQueue
	ruleMemoryToStart
	ruleStorage
	ruleReplicas
	ruleFollowers
	ruleScriptMemory
	ruleSubscribed
	ruleScriptStale
	ruleBusy
	ruleReadOnly
	ruleStale
	ruleLoading
	ruleArguments
	rulesEnd
)

// A gateCaller is who wants to run a command.
type gateCaller uint8

const (
	// byClient is a command that a client has sent.
	byClient gateCaller = 1 << iota
	// byScriptStart is a script that declares with flags what it will do, before it begins.
	byScriptStart
	// byScript is a command that a script calls before its first write.
	byScript
	// byWritingScript is a command that a script calls afterwards. What the server is short of is no reason any more: the
	// script would be left half done.
	byWritingScript
	// byLateWrite is the write of a command that has passed the gate, and has waited since, such as MIGRATE.
	byLateWrite

	byAnyScript = byScript | byWritingScript
)

// An attempt is a command at the gate.
type attempt struct {
	engine  *Engine
	session *Session   // nil for byLateWrite
	script  *ScriptRun // nil for byClient and byLateWrite
	command *Command   // nil for byScriptStart and byLateWrite
	args    [][]byte
	flags   Flags
}

// A gateRule is one reason to refuse a command.
type gateRule struct {
	rule    ruleSet
	callers gateCaller
	// The rule applies to a command that has one of the flags in only, if there are any, and none of those in except.
	only, except Flags
	// repeatedOnShard lets the fast path skip the rule, because Command.body gives the same reply on the shard.
	repeatedOnShard bool
	// refuse is called only while the rule is active, and may still let the command pass.
	refuse func(attempt) error
}

// gateRules is in the order in which Redis makes its checks. Redis orders some of them differently for scripts, so these
// have a row for each order.
var gateRules = [...]gateRule{
	{rule: ruleProtected, callers: byClient, only: Protected, refuse: attempt.checkProtected},
	{rule: ruleLogin, callers: byClient, refuse: attempt.checkLogin},
	{rule: ruleNoMulti, callers: byClient, only: NoMulti, refuse: refuseWith(errNoMulti)},
	{rule: rulePermission, callers: byClient, refuse: attempt.checkPermission},
	{rule: ruleScriptPermission, callers: byAnyScript, refuse: attempt.checkScriptPermission},
	{rule: ruleReadOnlyScript, callers: byAnyScript, only: Write | MayReplicate, refuse: refuseWith(ErrScriptReadOnly)},
	{rule: ruleScriptSlot, callers: byAnyScript, refuse: attempt.checkScriptSlot},
	{rule: ruleScriptMessages, callers: byAnyScript, only: PubSub, refuse: attempt.checkScriptMessages},
	{rule: ruleScriptRecord, callers: byAnyScript, only: DenyOOM, refuse: attempt.checkScriptRecord},
	{rule: ruleRedirectWrite, callers: byClient, only: Write, refuse: attempt.checkRedirect},
	{rule: ruleRedirectRead, callers: byClient, only: Read, refuse: attempt.checkRedirect},
	{rule: ruleTenant, callers: byClient, refuse: attempt.checkTenant},
	{rule: ruleScriptTenant, callers: byAnyScript, refuse: attempt.countScriptCall},
	{rule: ruleScriptQuota, callers: byScript, only: DenyOOM, refuse: attempt.checkScriptQuota},
	{rule: ruleMemory, callers: byClient, only: DenyOOM, refuse: attempt.checkMemory},
	{rule: ruleNothingToEvict, callers: byClient, only: DenyOOM, repeatedOnShard: true, refuse: attempt.checkMemory},
	{rule: ruleMemoryToQueue, callers: byClient, except: Transparent | DenyOOM, refuse: attempt.checkMemory},
	{rule: ruleMemoryToStart, callers: byScriptStart, only: Write, refuse: refuseWith(resp.ErrOOM)},
	{rule: ruleStorage, callers: byClient | byScriptStart | byScript | byLateWrite, only: Write, refuse: attempt.checkStorage},
	{rule: ruleReplicas, callers: byClient | byScriptStart | byScript, only: Write, refuse: refuseWith(resp.ErrNoReplicas)},
	{rule: ruleFollowers, callers: byScriptStart | byScript, only: Write, refuse: attempt.checkFollowers}, // a client's: cluster_admission.go
	{rule: ruleScriptMemory, callers: byScript, only: DenyOOM, refuse: refuseWith(resp.ErrOOM)},
	{rule: ruleSubscribed, callers: byClient, except: Subscribing, refuse: attempt.refuseSubscriber},
	{rule: ruleScriptStale, callers: byScript, except: Stale, refuse: refuseWith(ErrScriptStale)},
	{rule: ruleBusy, callers: byClient | byLateWrite, except: AllowBusy, refuse: attempt.refuseBusy},
	{rule: ruleReadOnly, callers: byClient | byScriptStart | byScript | byLateWrite, only: Write, refuse: refuseWith(resp.ErrReadOnly)},
	{rule: ruleStale, callers: byClient | byScriptStart | byLateWrite, except: Stale, refuse: refuseWith(resp.ErrMasterDown)},
	{rule: ruleLoading, callers: byClient | byScript | byLateWrite, except: Loading, refuse: refuseWith(resp.ErrLoading)},
	{rule: ruleArguments, callers: byClient, only: checksArgs, refuse: attempt.checkArguments},
}

// rulesFor is the rules that are for a caller, and apply to a command with these flags.
func rulesFor(caller gateCaller, flags Flags) (rules ruleSet) {
	for i := range gateRules {
		if r := &gateRules[i]; r.callers&caller != 0 && (r.only == 0 || flags&r.only != 0) && flags&r.except == 0 {
			rules |= r.rule
		}
	}
	return rules
}

// commandRules are the rules that apply to one command, by caller. NewTable derives them.
type commandRules struct {
	client, script, writingScript ruleSet
	// fastPath are the rules of a client that keep the command from the fast path while they are active.
	fastPath ruleSet
	// stalls are the causes of a write stall that may hold the command of a client.
	stalls stallSet
}

func rulesOf(c *Command) commandRules {
	rules := commandRules{client: rulesFor(byClient, c.Flags), script: rulesFor(byScript, c.Flags), writingScript: rulesFor(byWritingScript, c.Flags)}
	if c.aborts { // whatever may be queued
		rules.client = rulesFor(byClient, (&multi{flags: ^Flags(0)}).execFlags(c))
	}
	rules.fastPath, rules.stalls = rules.client, stallsOf(c)
	for i := range gateRules {
		if gateRules[i].repeatedOnShard {
			rules.fastPath &^= gateRules[i].rule
		}
	}
	return rules
}

// activeRules is those of the wanted rules that the state of the server makes active.
func (e *Engine) activeRules(wanted ruleSet) ruleSet {
	active := e.closed.load()
	if wanted&(ruleMemory|ruleNothingToEvict) != 0 {
		if e.Shards.Evicts() {
			active |= ruleNothingToEvict
		} else if !e.surelyHasMemory() {
			active |= ruleMemory
		}
	}
	if wanted&ruleStorage != 0 && e.writeRefusal(true) != nil {
		active |= ruleStorage
	}
	if wanted&(ruleReplicas|ruleFollowers) != 0 && e.limits.replicasMin.Load() > 0 {
		if active |= ruleFollowers; e.limits.replicasMissing() {
			active |= ruleReplicas
		}
	}
	return active & wanted
}

// activeRules is those of the wanted rules that are active for the session's next command.
func (s *Session) activeRules(wanted ruleSet) ruleSet {
	active := ruleProtected | s.engine.activeRules(wanted)
	if !s.unlimited() {
		active |= ruleLogin | rulePermission
	}
	if s.isTenant() {
		active |= ruleTenant
	}
	if s.multi != nil {
		active |= ruleNoMulti | ruleMemoryToQueue | ruleStorage
	} else {
		active |= ruleArguments // EXEC does not split a command, so there its body finds what is wrong
	}
	if s.input.large != nil { // which may not fit on the disk, like a transaction
		active |= ruleStorage
	}
	if s.Restricted() {
		active |= ruleSubscribed
	}
	if s.redirectRules != 0 && s.engine.appliesReplicationStream() {
		active |= s.redirectRules
	}
	return active & wanted
}

// activeRules is those of the wanted rules that are active for a script with these rights.
func (r *ScriptRun) activeRules(wanted ruleSet, rights ScriptRight) ruleSet {
	active := r.Engine.activeRules(wanted)
	if !r.Session.unlimited() {
		active |= ruleScriptPermission
	}
	if rights&MayWrite == 0 {
		active |= ruleReadOnlyScript
	}
	if r.Engine.tenants.table.Load() != nil {
		if active |= ruleScriptTenant; rights&MayGrow == 0 {
			active |= ruleScriptQuota
		}
	}
	if r.oneGroup {
		active |= ruleScriptSlot
	}
	if r.messageBytes > 0 {
		active |= ruleScriptMessages
	}
	if wanted&ruleScriptRecord != 0 && r.call.Recorded() {
		active |= ruleScriptRecord
	}
	if r.poor && rights&MayGrow == 0 {
		active |= ruleMemoryToStart | ruleScriptMemory
	}
	return active & wanted
}

// firstRefusal consults the given rules in their order. It is nil if all of them let the command pass.
func (a attempt) firstRefusal(rules ruleSet) error {
	for ; rules != 0; rules &= rules - 1 {
		if err := gateRules[bits.TrailingZeros32(uint32(rules))].refuse(a); err != nil {
			return err
		}
	}
	return nil
}

// gate is why the client may not run a command now, nil if it may.
func (s *Session) gate(c *Command, args [][]byte) error {
	flags, rules := c.Flags, s.activeRules(c.rules.client)
	if rules == 0 {
		return nil
	}
	if c.aborts {
		flags = s.multi.execFlags(c)
		rules &= rulesFor(byClient, flags)
	}
	return attempt{engine: s.engine, session: s, command: c, args: args, flags: flags}.firstRefusal(rules)
}

// execFlags are the flags by which the gate judges EXEC: it reads or writes if a queued command does, and is exempt only from
// what all of them are exempt from. m is nil outside MULTI.
func (m *multi) execFlags(exec *Command) Flags {
	if m == nil {
		return exec.Flags
	}
	return (exec.Flags | m.flags&(Read|Write|DenyOOM)) &^ (^m.common & (AllowBusy | Stale | Loading))
}

// gate is why the script may not call a command now, nil if it may.
func (r *ScriptRun) gate(c *Command, args [][]byte, rights ScriptRight) error {
	rules := c.rules.script
	if r.wrote {
		rules = c.rules.writingScript
	}
	if rules = r.activeRules(rules, rights); rules == 0 {
		return nil
	}
	return attempt{engine: r.Engine, session: r.Session, script: r, command: c, args: args, flags: c.Flags}.firstRefusal(rules)
}

// scriptStartRules are all that can apply to a script before it begins.
var scriptStartRules = rulesFor(byScriptStart, Write)

// Admit refuses a script that needs these rights, as the gate refuses a command: before it has begun.
func (r *ScriptRun) Admit(needs ScriptRight) error {
	rules := r.activeRules(scriptStartRules, needs)
	if rules == 0 {
		return nil
	}
	var flags Flags
	if needs&MayWrite != 0 {
		flags |= Write
	}
	if needs&MayBeStale != 0 {
		flags |= Stale
	}
	rules &= rulesFor(byScriptStart, flags)
	err := attempt{engine: r.Engine, session: r.Session, script: r, flags: flags}.firstRefusal(rules)
	r.refused = err != nil
	return err
}

// RefusesChange says why nothing may be changed now on behalf of a client whose command has
// begun earlier; paused that it has to wait.
func (e *Engine) RefusesChange() (paused bool, err error) {
	a, rules := attempt{engine: e, flags: Write}, e.activeRules(rulesFor(byLateWrite, Write))
	if err := a.firstRefusal(rules & ruleStorage); err != nil { // no pause is waited out for a disk that fails
		return false, err
	}
	return e.stalls.holdsLateWrite(), a.firstRefusal(rules &^ ruleStorage)
}

const errNoMulti resp.Error = "ERR Command not allowed inside a transaction"

// refuseWith is the refuse of a rule that refuses whenever it is active.
func refuseWith(err error) func(attempt) error { return func(attempt) error { return err } }

// checkProtected refuses the commands that an operator has to allow first.
func (a attempt) checkProtected() error {
	root := a.command
	if root.parent != nil {
		root = root.parent
	}
	setting := "enable-" + root.fullName + "-command"
	if allowed := a.engine.Params.String(setting); allowed == "yes" || allowed == "local" && a.session.Local() {
		return nil
	}
	name := "DEBUG"
	if root.fullName != "debug" {
		name = "MODULE"
	}
	return resp.Error("ERR " + name + " command not allowed. If the " + setting +
		" option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.")
}

func (a attempt) checkLogin() error {
	s := a.session
	if s.authenticated || a.command.fullName == "cluster|proxy" {
		return nil
	}
	if err := s.refuseStranger(); err != nil {
		s.CloseAfterReply()
		return err
	}
	switch {
	case a.flags&NoAuth != 0:
	case !a.engine.Accounts.Free():
		return resp.ErrNoAuth
	default:
		s.authenticated = true // the password was taken away meanwhile
	}
	return nil
}

// checkPermission asks the rules of the client's user. A queued command that leads to keys which it does not name is left
// to EXEC: in Redis that check is up to the command itself.
func (a attempt) checkPermission() error {
	s := a.session
	if s.unlimited() {
		return nil
	}
	s.info.command.Store(a.command) // also when it is refused
	where := AtTop
	if s.multi != nil {
		where = InMulti
	}
	r := s.permits(s.commandDatabase(), a.command, a.args, where)
	if r == nil || r.Why == users.Allowed && where == InMulti {
		return nil
	}
	return r.reply
}

func (a attempt) checkScriptPermission() error {
	if refused := a.session.permits(a.script.Database, a.command, a.args, InScript); refused != nil {
		return resp.Error("ERR ACL failure in script: " + refused.Verbose())
	}
	return nil
}

func (a attempt) checkScriptSlot() error { return a.script.beyondGroup(a.command, a.args) }

func (a attempt) checkScriptMessages() error {
	if int64(a.script.messageBytes+argsRoom(a.args)) > WithinAllowance(a.session, a.engine.limits.scriptMemory.Load()) {
		return errScriptMessages
	}
	return nil
}

func (a attempt) checkScriptRecord() error {
	if !a.script.mayRecord(a.args) {
		return errScriptRecord
	}
	return nil
}

func (a attempt) checkMemory() error {
	if a.engine.outOfMemory() {
		return resp.ErrOOM
	}
	return nil
}

// checkFollowers is min-replicas-to-write for a script in a cluster.
func (a attempt) checkFollowers() error {
	if t := a.session.cluster.currentTenure(); t != nil && t.lacksReplicas() {
		return resp.ErrNoReplicas
	}
	return nil
}

func (a attempt) refuseSubscriber() error { return resp.NotInSubscribe(a.command.fullName) }

func (a attempt) refuseBusy() error { return busyError(a.engine.closed.load()&closedBusyFunction != 0) }

func (a attempt) checkArguments() error { return a.command.Check(a.args) }

// A client that has sent CLIENT CAPA redirect understands the error REDIRECT. A replica answers the writes of such a client with
// the address of the primary, and its reads too unless the client has sent READONLY. A node of a cluster sends MOVED instead.

const redirectCode = "REDIRECT "

// AcceptRedirects notes that the client understands REDIRECT. RESET does not undo that.
func (s *Session) AcceptRedirects() {
	s.setFlag(flagRedirect, true)
	s.redirectRules = redirectRulesFor(s.info.flags.Load())
}

// SetReadOnly is READONLY and READWRITE: whether a replica, or a follower in a cluster, may answer the client's reads.
func (s *Session) SetReadOnly(on bool) {
	s.setFlag(flagReadOnly, on)
	s.cluster.readFromFollowers(on)
	s.redirectRules = redirectRulesFor(s.info.flags.Load())
}

// redirectRulesFor is Session.redirectRules for a client's flags.
func redirectRulesFor(flags uint32) ruleSet {
	switch {
	case flags&flagRedirect == 0:
		return 0
	case flags&flagReadOnly != 0:
		return ruleRedirectWrite
	}
	return ruleRedirectWrite | ruleRedirectRead
}

// redirectToPrimary returns the REDIRECT error of a replica, and nil on any other server.
func (e *Engine) redirectToPrimary() error {
	state := e.ReplicationState()
	if !state.Replica || !e.followsPrimary() {
		return nil
	}
	// As in MOVED, an IPv6 address has no brackets.
	return resp.Error(redirectCode + state.Host + ":" + strconv.Itoa(state.Port))
}

func (a attempt) checkRedirect() error { return a.engine.redirectToPrimary() }

func isRedirect(err error) bool { return strings.HasPrefix(err.Error(), redirectCode) }
