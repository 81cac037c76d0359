package keyspace

// effort scales how much a test does.
func effort(n int) int {
	if underRace {
		return n / 10
	}
	return n
}
