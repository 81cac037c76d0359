// Package stem reduces a word in lower case to its stem, as the stemmers of Snowball 2.1 do, which Redis uses.
//
// The package owns the library snowballstem, whose algorithms are older. Most languages are the same in both versions
// and go straight to the library. Russian needs a step before the library, and Danish a step after it. Finnish and
// French differ in the middle of their algorithms, and are implemented here. So is English, for speed. These three
// number their steps as the published descriptions of the algorithms do.
//
// The tests compare every language with the vocabularies of Debian's package snowball-data. The one deliberate
// difference is that no word has an empty stem.
//
// Start with Languages in stem.go. word.go has what english.go, finnish.go and french.go share.
package stem
