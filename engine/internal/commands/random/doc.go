// Package random chooses members of hashes, sets and sorted sets, each as likely as any
// other.
//
// A collection counts its members, so the choice is one among ranks: Below chooses one,
// and Ranks several. What HRANDFIELD, SRANDMEMBER and ZRANDMEMBER have in common beyond that,
// which is how many members they are asked for and how they answer, is a Request.
package random
