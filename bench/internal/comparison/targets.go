package comparison

import (
	"context"
	"slices"
)

// compareTargets measures the rows with the main targets and no others, for a quick look while
// tuning. The rows are filed under the sections that they belong to. A section that the plan names
// as well measures its rows itself.
func compareTargets(ctx context.Context, plan Plan, r *Comparison) error {
	timed := plan.withIOThreads()
	mainCases := func(rows *[]SpeedCase, cases []commandCase) func() error {
		return func() (err error) {
			*rows, err = takeCases(ctx, timed, slices.DeleteFunc(cases, func(c commandCase) bool { return !c.main }))
			return err
		}
	}
	for _, part := range []struct {
		section Section
		measure func() error
	}{
		{SectionSpeed, func() (err error) {
			cases := slices.DeleteFunc(speedCases(), func(c SpeedCase) bool { return targetOf(c) == either{} })
			r.Speed, err = takeTurns(ctx, timed, timed.servers(), cases)
			return err
		}},
		{SectionCollections, mainCases(&r.Collections, collectionCases(plan.Keys))},
		{SectionMessages, mainCases(&r.Messages, messageCases())},
		{SectionScripts, mainCases(&r.Scripts, scriptCases(plan.Keys))},
		{SectionIdle, func() error { return compareIdle(ctx, plan, r) }},
		{SectionMemory, func() error { return compareMemory(ctx, plan, r, memoryCases[:1]) }},
		{SectionAOF, func() error { return compareShardedLog(ctx, timed, r) }},
	} {
		if slices.Contains(plan.Sections, part.section) {
			continue
		}
		if err := part.measure(); err != nil {
			return err
		}
	}
	return nil
}
