package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// filePath is where a file is, or empty.
type filePath struct{}

func (filePath) describe() string { return "a path" }

func (filePath) parse(in input) (value, error) {
	v, err := text{}.parse(in)
	if err != nil || in.strict {
		return v, err
	}
	v.text, err = fullPath(in.text, in.variable)
	return v, err
}

// directory is where files are kept. CONFIG SET wants it to exist; at the start
// it may still have to be made.
type directory struct{}

func (directory) describe() string { return "a directory" }

func (directory) parse(in input) (value, error) {
	if in.text == "" {
		return value{}, plain("dir can't be empty")
	}
	if in.strict {
		info, err := os.Stat(in.text)
		if err == nil && !info.IsDir() {
			err = syscall.ENOTDIR
		}
		if err != nil {
			return value{}, errors.New(Reason(err))
		}
	}
	return filePath{}.parse(in)
}

// fullPath puts the home directory in the place of a ~ that no shell has seen. A file or folder that is
// really called so is found; its path then begins with "./".
func fullPath(path string, variable func(string) (string, bool)) (string, error) {
	if !strings.HasPrefix(path, "~") && !strings.HasPrefix(path, "$") {
		return inImage(path, variable), nil
	}
	if _, err := os.Lstat(path); err == nil {
		return "." + string(filepath.Separator) + path, nil
	}
	first, rest, _ := strings.Cut(path, "/")
	home, known := "", false
	if variable != nil {
		home, known = variable("HOME")
	}
	if first != "~" || !known || home == "" {
		return "", plain("%s has no meaning here: write the path in full, or ./%s for what is named so", first, path)
	}
	return filepath.Join(home, rest), nil
}
