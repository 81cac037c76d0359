package numfmt

import "testing"

func TestNumbersForPeople(t *testing.T) {
	f := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(Count(950), "950")
	f(Count(1_500), "1.5 K")
	f(Count(10_000_000), "10 M")
	f(Thousands(0), "0")
	f(Thousands(999.6), "1,000")
	f(Thousands(-1234567), "-1,234,567")
	f(Ratio(1, 0), "–")
	f(Ratio(3, 2), "1.50 ×")
}
