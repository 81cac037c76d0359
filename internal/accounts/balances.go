package accounts

import (
	"cmp"
	"slices"
	"strings"

	"hyperkv/internal/quantity"
)

// Balances are the bytes of each account.
type Balances [Count]int64

// Sum is the bytes of all accounts.
func (b Balances) Sum() (bytes int64) {
	for _, n := range b {
		bytes += n
	}
	return bytes
}

// String names the accounts that are not empty, the largest first.
func (b Balances) String() string {
	var used []Account
	for account := range Count {
		if b[account] > 0 {
			used = append(used, account)
		}
	}
	slices.SortStableFunc(used, func(x, y Account) int { return cmp.Compare(b[y], b[x]) })
	var texts []string
	for _, account := range used {
		texts = append(texts, Table[account].Name+" "+quantity.Bytes(b[account]))
	}
	return strings.Join(texts, ", ")
}
