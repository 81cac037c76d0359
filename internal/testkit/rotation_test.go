package testkit

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestThreeDaysRunEachCaseOnce(t *testing.T) {
	DependOnTree(t)
	cases := strings.Fields("a b c d e f g")
	f := func(days ...string) {
		t.Helper()
		var inGo, inShell []string
		for _, day := range days {
			t.Setenv("HYPERKV_TEST_DAY", day)
			rotatedCases.Clear()
			for _, name := range cases {
				t.Run(name, func(t *testing.T) {
					Rotate(t)
					inGo = append(inGo, name)
				})
			}
			out, err := exec.Command("../../.ci/due", cases...).Output()
			if err != nil {
				t.Fatal(err)
			}
			inShell = append(inShell, strings.Fields(string(out))...)
		}
		for _, ran := range [][]string{inGo, inShell} {
			if slices.Sort(ran); !slices.Equal(ran, cases) {
				t.Errorf("the days %q have run %v", days, ran)
			}
		}
	}
	f("")
	for first := range 4 {
		f(strconv.Itoa(20_000+first), strconv.Itoa(20_001+first), strconv.Itoa(20_002+first))
	}
}
