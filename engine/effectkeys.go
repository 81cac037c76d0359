package engine

import "slices"

// EffectKeys appends to positions where the keys of an effect stand in args. named is false if a replay of the effect
// may touch keys that it does not name, or if it names none.
//
// step is 0 unless the effect can be divided by key, as MSET and DEL can: then it is the same as the command's name
// with any of its keys, each with the step-1 arguments behind it.
func (e *Engine) EffectKeys(args [][]byte, positions []int) (_ []int, step int, named bool) {
	c, err := resolve(e.Table.Lookup(args[0]), args)
	if err != nil {
		return positions, 0, false
	}
	return c.effectKeys(args, positions)
}

// effectKeys is EffectKeys for a command that is resolved.
func (c *Command) effectKeys(args [][]byte, positions []int) (_ []int, step int, named bool) {
	if c.Scope != ScopeKeys || c.Wide != nil && c.Wide(args) {
		return positions, 0, false
	}
	if c.simpleKey > 0 {
		return append(positions, c.simpleKey), 0, true
	}
	if c.Find == nil && slices.ContainsFunc(c.Keys, func(k KeySpec) bool { return k.Unknown }) {
		return positions, 0, false
	}
	from := len(positions)
	positions, err := c.appendKeyPositions(positions, args)
	keys := len(positions) - from
	if err != nil || keys == 0 {
		return positions, 0, false
	}
	if c.Merge != MergeNone && c.Find == nil && keys*max(c.Keys[0].Step, 1) == len(args)-1 {
		step = max(c.Keys[0].Step, 1)
	}
	return positions, step, true
}
