package main

import (
	"os"
	"runtime"
	"strings"
	"unsafe"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/config"
)

// secretFlag is the annotation of a tool's flag whose value is a password.
const secretFlag = "hyperkv-secret"

func markSecret(fs *pflag.FlagSet, name string) {
	_ = fs.SetAnnotation(name, secretFlag, nil) // the caller has just added the flag
}

// hideSecrets overwrites the passwords among the arguments in the process list, and leaves os.Args
// with copies. Go's os.Args point into the memory from which the kernel serves /proc/PID/cmdline.
// It has to run before anything else has kept one of those strings.
func hideSecrets(root *cobra.Command) {
	if runtime.GOOS == "windows" || len(os.Args) < 2 {
		return
	}
	listed := os.Args[1:]
	os.Args = os.Args[:1:1]
	for _, word := range listed {
		os.Args = append(os.Args, strings.Clone(word))
	}
	for i, word := range withoutSecrets(root, os.Args[1:]) {
		if word != listed[i] {
			copy(unsafe.Slice(unsafe.StringData(listed[i]), len(listed[i])), word)
		}
	}
}

// withoutSecrets returns a command line with a star for each byte of its passwords.
func withoutSecrets(root *cobra.Command, args []string) []string {
	own := programArguments(append(os.Args[:1:1], args...))
	cmd, _, _ := root.Find(arguments(root, own)) // after an error it is the nearest command, whose process ends at once
	fs := cmd.Flags()
	takesSettings := fs.Lookup("requirepass") != nil
	masked := make([]string, len(args))
	var valueFollows, inRules bool
	for i, word := range args {
		inRules = inRules && !strings.HasPrefix(word, "--")
		if valueFollows || inRules {
			masked[i], valueFollows = stars(word), false
			continue
		}
		name, valueAt := flagIn(fs, word)
		secret := false
		if takesSettings {
			key := config.Lookup(name)
			secret = key != nil && key.Secret
			inRules = strings.EqualFold(name, "user") // the words of a line of redis.conf, passwords among them
		} else if f := fs.Lookup(name); f != nil {
			_, secret = f.Annotations[secretFlag]
		}
		switch {
		case !secret:
			masked[i] = withoutLogin(word)
		case valueAt < 0:
			masked[i], valueFollows = word, !inRules
		default:
			masked[i] = word[:valueAt] + stars(word[valueAt:])
		}
	}
	return masked
}

// flagIn returns the long name of the flag in a word that takes a value, and where in the word the value
// begins: -1 if it is the next word. The forms are --name, --name=VALUE, "--name VALUE", -a, -aVALUE and -qa.
func flagIn(fs *pflag.FlagSet, word string) (name string, valueAt int) {
	if name, long := strings.CutPrefix(word, "--"); long {
		if end := strings.IndexAny(name, "= \t"); end >= 0 {
			return name[:end], len("--") + end + 1
		}
		return name, -1
	}
	for i := 1; i < len(word) && word[0] == '-'; i++ {
		switch f := fs.ShorthandLookup(word[i : i+1]); {
		case f == nil:
			return "", -1
		case f.NoOptDefVal != "": // a switch, behind which another flag may follow
		case i+1 == len(word):
			return f.Name, -1
		default:
			return f.Name, i + 1
		}
	}
	return "", -1
}

// withoutLogin masks the user and the password of a URL in a word.
func withoutLogin(word string) string {
	before, rest, isURL := strings.Cut(word, "://")
	login, address, hasLogin := strings.CutLast(rest, "@")
	if !isURL || !hasLogin {
		return word
	}
	return before + "://" + stars(login) + "@" + address
}

func stars(secret string) string { return strings.Repeat("*", len(secret)) }
