package aof

import (
	"errors"

	"hyperkv/resp"
)

// An export in commands begins with ECHO ExportBegins and ends with ECHO ExportEnds, which change nothing on any server. A file
// with only the first has lost its end. Other files have neither.
const (
	ExportBegins = "hyperkv-export-begins"
	ExportEnds   = "hyperkv-export-ends"
)

var errLostEnd = errors.New("the file is an export that has lost its end")

// noteMark counts the command that was read last if it is one of the two.
func (u *unit) noteMark() {
	from, to := u.words.last()
	if to-from != 2 || !resp.WordIs(u.words.word(from), "ECHO") {
		return
	}
	switch string(u.words.word(from + 1)) {
	case ExportBegins:
		u.openExports++
	case ExportEnds:
		u.openExports--
	}
}
