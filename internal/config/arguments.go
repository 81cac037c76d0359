package config

import (
	"strings"

	"hyperkv/resp"
)

// Arguments puts a command line as redis-server takes it into the form that the flags of AddFlags
// read: each setting becomes one word, "--name=value".
//
//	--save 60 1 --loglevel warning     --save=60 1  --loglevel=warning
//	--bind 0.0.0.0 ::                  --bind=0.0.0.0 ::
//	--requirepass --x                  --requirepass=--x
//	--save --appendonly no             --save=  --appendonly=no
//	"--maxmemory 1gb"                  --maxmemory=1gb
//	--user app on nopass -@all         --user=user app on nopass -@all
//
// The value of a setting begins with the next word, whatever that is; those with several parts
// (Key.parts) go on until a word begins with --, or is a command or a short flag. What is no setting
// stays as it is. A switch may still stand alone.
func Arguments(args []string, isCommand func(string) bool) []string {
	var out []string
	for i := 0; i < len(args); {
		arg := args[i]
		i++
		if arg == "--" {
			return append(append(out, arg), args[i:]...)
		}
		name, values := splitArgument(arg)
		if strings.EqualFold(name, "user") { // a line of redis.conf, whose rules may begin with a dash
			for ; i < len(args) && !strings.HasPrefix(args[i], "--"); i++ {
				values = append(values, args[i])
			}
			switch {
			case values == nil:
				out = append(out, "--user")
			case strings.Join(values, "") == "":
				out = append(out, "--user=")
			default:
				out = append(out, "--user="+userLine(values))
			}
			continue
		}
		k, fromFile := lookupSource(name)
		if k == nil || name == "" {
			out = append(out, arg)
			continue
		}
		next := func() bool { return i < len(args) }
		take := func() { values = append(values, args[i]); i++ }
		switch several := k.parts() && !fromFile; {
		case values != nil:
		case isSwitch(k) && !fromFile:
			if next() && !strings.HasPrefix(args[i], "-") && !isCommand(args[i]) {
				take()
			}
		case several && k.Name == "save" && (!next() || strings.HasPrefix(args[i], "--")):
			values = []string{""} // as an empty list of a script comes out
		case next():
			take()
		}
		for values != nil && k.parts() && !fromFile && next() && !isFlag(args[i]) && !isCommand(args[i]) {
			take()
		}
		if arg = "--" + dashed(strings.ToLower(name)); values != nil {
			arg += "=" + strings.Join(values, " ")
		}
		out = append(out, arg)
	}
	return out
}

// splitArgument is a word of the command line as the name of a flag, "" if it is none, and the
// values in the same word, nil without any: --port=1, or "--port 1".
func splitArgument(arg string) (name string, values []string) {
	arg, long := strings.CutPrefix(arg, "--")
	if !long {
		return "", nil
	}
	end := strings.IndexAny(arg, "= \t")
	switch {
	case end < 0:
		return arg, nil
	case arg[end] == '=':
		return arg[:end], []string{arg[end+1:]}
	}
	words, ok := resp.SplitArgs([]byte(arg[end:]), nil)
	if !ok {
		return "", nil
	}
	for _, word := range words {
		values = append(values, string(word))
	}
	return arg[:end], values
}

// isFlag says that a word cannot be one more part of a value. Addresses and numbers may begin with
// a dash.
func isFlag(word string) bool {
	return strings.HasPrefix(word, "--") || len(word) > 1 && word[0] == '-' && strings.Contains("cph", word[1:2]) && !strings.Contains(word, ":")
}

// parts says that a value may be several words, which Redis takes as several arguments.
func (k *Key) parts() bool {
	switch k.syntax.(type) {
	case addresses, seeds, savePoints, outputLimits, oomScores, percentiles, choices, upstream:
		return true
	}
	return false
}

// joint is what stands between the values of a setting that adds up when it is given again; empty for
// all others, of which the last counts.
func (k *Key) joint() string {
	switch k.Name {
	case "save", "client_output_buffer_limit":
		return " "
	case "users":
		return "\n"
	}
	return ""
}

// addUp is the value of a setting after it was given once more. An empty one begins anew.
func addUp(before, joint, text string) string {
	if before == "" || text == "" || joint == "" {
		return text
	}
	return before + joint + text
}
