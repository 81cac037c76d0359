package testkit

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
)

// A Trait is something about a target for which parts of scripts do not apply. Their marks name it.
type Trait string

const (
	// Clustered is any node of a cluster.
	Clustered Trait = "cluster"
	// Follower is a node that hands commands on to a leader.
	Follower Trait = "follower"
	// OneSlot is a cluster that keeps slots apart, reached by clients that put a hash tag before each key.
	OneSlot Trait = "one slot"
)

// A Variant is a target that is not a single server.
type Variant struct {
	Target
	Traits []Trait
	// After looks at what a script has left, unless it is nil.
	After func(t *testing.T)
}

// variantOf is the zero Variant for any other target.
func variantOf(target Target) Variant {
	if b, ok := target.(burst); ok {
		target = b.Target
	}
	v, _ := target.(Variant)
	return v
}

// skip ends the test of a script that does not apply.
func (v Variant) skip(t *testing.T, s *script) {
	for _, trait := range v.Traits {
		if reason := s.skips[trait]; reason != "" {
			t.Skip(reason)
		}
	}
}

func (v Variant) differs(b *block) bool {
	return slices.ContainsFunc(b.differsWith, func(trait Trait) bool { return slices.Contains(v.Traits, trait) })
}

var traitMark = regexp.MustCompile(`^# (differs|skip) \((.*?)\): *(.*)`)

// markTrait reads a comment of a block, if it is a mark that names a trait.
func (s *script) markTrait(b *block, line string) error {
	m := traitMark.FindStringSubmatch(line)
	if m == nil {
		return nil
	}
	switch verb, trait, reason := m[1], Trait(m[2]), m[3]; {
	case !slices.Contains([]Trait{Clustered, Follower, OneSlot}, trait):
		return fmt.Errorf("no target has the trait %q", trait)
	case reason == "":
		return fmt.Errorf("%s without a reason", verb)
	case verb == "skip":
		s.skips[trait] = reason
	default:
		b.differsWith = append(b.differsWith, trait)
	}
	return nil
}
