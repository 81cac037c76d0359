package archiving

import (
	"strings"
	"testing"
	"time"
)

func TestCronTakesWhatCrontabTakes(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		times, err := parseCron(line, time.Local)
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %s", line, err, want)
			}
			return
		}
		var have []string
		for at := time.Date(2026, 6, 1, 12, 0, 0, 0, time.Local); len(have) < 3; { // a Monday
			at = times.Next(at)
			have = append(have, at.Format("Mon Jan 2 15:04"))
		}
		if text := strings.Join(have, ", "); text != want {
			t.Errorf("%q: %s, want %s", line, text, want)
		}
	}
	for _, sunday := range []string{"0", "7", "07", "sun", "SUN", "Sunday", "7-7", "0,7", "*/7", "7/2", "7~7"} {
		f("0 3 * * "+sunday, "Sun Jun 7 03:00, Sun Jun 14 03:00, Sun Jun 21 03:00")
	}
	for _, weekend := range []string{"5-7", "fri-sun", "5-0", "5,6,7", "0,5-6"} {
		f("0 3 * * "+weekend, "Fri Jun 5 03:00, Sat Jun 6 03:00, Sun Jun 7 03:00")
	}
	f("0 3 * * 0-7", "Tue Jun 2 03:00, Wed Jun 3 03:00, Thu Jun 4 03:00")
	f("0 3 * * 1-7/2", "Wed Jun 3 03:00, Fri Jun 5 03:00, Sun Jun 7 03:00")
	f(" */20\t9-17  * * mon-fri ", "Mon Jun 1 12:20, Mon Jun 1 12:40, Mon Jun 1 13:00")
	f("5/25 * ? * *", "Mon Jun 1 12:05, Mon Jun 1 12:30, Mon Jun 1 12:55")
	f("*/90 * * * *", "Mon Jun 1 13:00, Mon Jun 1 14:00, Mon Jun 1 15:00")
	f("0 0 31 jan,Jul-AUG *", "Fri Jul 31 00:00, Mon Aug 31 00:00, Sun Jan 31 00:00")
	f("0 0 1 12 *", "Tue Dec 1 00:00, Wed Dec 1 00:00, Fri Dec 1 00:00")
	// Two fields of days are alternatives, unless one begins with a star.
	f("0 0 10 * 1", "Mon Jun 8 00:00, Wed Jun 10 00:00, Mon Jun 15 00:00")
	f("0 0 */2 * 1", "Mon Jun 15 00:00, Mon Jun 29 00:00, Mon Jul 13 00:00")
	f(" @Weekly", "Sun Jun 7 00:00, Sun Jun 14 00:00, Sun Jun 21 00:00")
	f("0 3 * * 8", `the day of the week "8": want a number from 0 to 7`)
	f("0 3 0 * *", "want a number from 1 to 31")
	f("0 22-2 * * *", "write 22-23,0-2")
	f("*/0 * * * *", "the step is")
	f("0, * * * *", `the minute ""`)
	f("0 0 3 * * *", "want 5 fields")
	f("", "want 5 fields")

	times, err := parseCron("~ 2~4 * * *", time.Local)
	if err != nil {
		t.Fatal(err)
	}
	first := times.Next(time.Date(2026, 6, 1, 12, 0, 0, 0, time.Local))
	if next := times.Next(first); first.Hour() < 2 || first.Hour() > 4 || !next.Equal(first.AddDate(0, 0, 1)) {
		t.Errorf("a random time: %v, and then %v", first, next)
	}
	once, err := Cron("@reboot")
	if err != nil || once(time.Time{}) != 0 || once(time.Now()) < 1000*time.Hour {
		t.Errorf("@reboot is not one backup at the start: %v", err)
	}
}
