package evict

// balance is the state of ARC (Megiddo and Modha, 2003): what share of the keys should be such that
// were used only once. Its two lists are the keys without and with the reusedBit.
type balance struct{ once float64 }

// returned notes that a ghost has come back: its kind was given too little room.
func (b *balance) returned(word uint32, g *ghosts, keys int) {
	kind := word & reusedBit
	step := max(1, float64(g.count[kind^reusedBit])/float64(g.count[kind]+1)) / float64(keys)
	if kind == reusedBit {
		step = -step
	}
	b.once = min(max(b.once+step, 0), 1)
}

// choose moves n victims to the front: the oldest that were used once, as far as there are too many
// of those, and then the oldest of the others.
func (b *balance) choose(all []candidate, n int) {
	once := 0
	for i := range all {
		if all[i].word&reusedBit == 0 {
			all[once], all[i] = all[i], all[once]
			once++
		}
	}
	first := min(max(once-int(b.once*float64(len(all))), n-(len(all)-once), 0), n)
	sortWorst(all[:once], first)
	sortWorst(all[once:], n-first)
	copy(all[first:n], all[once:])
}
