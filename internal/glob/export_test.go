package glob

// StarsMax is how many stars a pattern may have.
const StarsMax = starsMax

// Retries is how often a match goes back to a star.
func Retries(pattern, s []byte, fold bool) int {
	_, retries := match(pattern, s, fold)
	return retries
}
