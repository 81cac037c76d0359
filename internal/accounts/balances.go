package accounts

import (
	"cmp"
	"os"
	"slices"
	"strconv"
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

// AnonymousBytes is the memory of the process that the system cannot drop, where the system tells.
func AnonymousBytes() (bytes int64, ok bool) {
	text, err := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(text))
	if err != nil || len(fields) < 3 {
		return 0, false
	}
	resident, _ := strconv.ParseInt(fields[1], 10, 64)
	ofFiles, _ := strconv.ParseInt(fields[2], 10, 64)
	return (resident - ofFiles) * int64(os.Getpagesize()), resident > 0
}
