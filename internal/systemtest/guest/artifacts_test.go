package guest

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"hyperkv/internal/testkit"
)

var (
	enabled = flag.Bool("guest", false, "run the tests in virtual machines, as `make test-guest` does")
	keep    = flag.String("keep", "", "a folder that keeps the artifacts for the next run; delete an artifact there to have it built again")
)

const tree = "../../.."

// artifacts is the folder that has a subfolder for each artifact.
var artifacts string

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == clientWord {
		os.Exit(runClient(os.Args[2:]))
	}
	flag.Parse()
	if artifacts = *keep; artifacts == "" {
		var err error
		if artifacts, err = os.MkdirTemp("", "hyperkv-guest-"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		defer os.RemoveAll(artifacts)
	}
	m.Run()
}

// An artifact is a folder of files that guests need. It is built at the first use. Safe for concurrent use.
type artifact struct {
	name string

	// script is run by bash in the root of the tree, and fills the folder $1. Its further arguments are the folders of inputs.
	script string
	inputs []*artifact

	once sync.Once
	err  error
}

var (
	system = &artifact{name: "system", script: `internal/systemtest/guest/make-disk "$1"`}

	// source is the tree as a clone would have it, with the changes that are not committed.
	source = &artifact{name: "source", script: `git ls-files -z | tar --null --ignore-failed-read -T - -c | tar -C "$1" -x`}

	base = &artifact{name: "base", script: `internal/systemtest/guest/make-base "$1" "$2"`, inputs: []*artifact{source}}

	newPackage = &artifact{name: "new", script: `make package ARCHS=amd64 FORMATS=deb DIST="$1"`}

	// The release is built with today's modules, so that only those need to be served.
	releasedPackage = &artifact{name: "released", script: `
		mkdir "$1/source"
		git archive ` + testkit.LastReleaseCommit + ` | tar -C "$1/source" -x
		cp go.mod go.sum "$1/source"
		GOFLAGS=-buildvcs=false SOURCE_DATE_EPOCH=0 make -C "$1/source" package ARCHS=amd64 FORMATS=deb PROFILE=off DIST="$1"
		rm -r "$1/source"`}

	kubernetes = &artifact{name: "kubernetes", script: `
		for program in etcd kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy coredns kubectl helm; do
			cp "$(command -v $program || echo "$program, which is not on PATH")" "$1"
		done`}
)

// folder returns the absolute path of the artifact's folder.
func (a *artifact) folder(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(artifacts, a.name))
	if err != nil {
		t.Fatal(err)
	}
	var inputs []string
	for _, input := range a.inputs {
		inputs = append(inputs, input.folder(t))
	}
	if a.once.Do(func() { a.err = a.build(dir, inputs) }); a.err != nil {
		t.Fatalf("build the artifact %s: %v", a.name, a.err)
	}
	return dir
}

// build fills dir, unless an earlier run has. The folder gets its name only when it is complete.
func (a *artifact) build(dir string, inputs []string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	partial := dir + ".partial"
	if err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o755)); err != nil {
		return err
	}
	cmd := exec.Command("bash", append([]string{"-eo", "pipefail", "-c", a.script, a.name, partial}, inputs...)...)
	cmd.Dir = tree
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return os.Rename(partial, dir)
}
