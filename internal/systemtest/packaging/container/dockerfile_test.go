//go:build linux

package container

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/systemtest"
)

// An image is what the Dockerfile makes. Immutable once built.
type image struct {
	root, user, workDir              string
	env, volumes, ports              []string
	entrypoint, command, healthcheck []string
}

var built struct {
	once  sync.Once
	image *image
}

func theImage(t testing.TB) *image {
	t.Helper()
	needNamespaces(t)
	built.once.Do(func() { built.image = buildImage(t) })
	if built.image == nil {
		t.Fatal("another test has failed to build the image")
	}
	return built.image
}

// buildImage follows the Dockerfile, and fails at anything that it does not know. This machine stands in for the
// stage that builds, so what would install something there is left out.
func buildImage(t testing.TB) *image {
	stages, stage := map[string]string{}, &image{}
	for line := range strings.Lines(systemtest.Read(t, repository, "Dockerfile")) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		words := strings.Fields(rest)
		list := func(text string) (words []string) { // the other form needs a shell
			must(t, json.Unmarshal([]byte(text), &words))
			return words
		}
		switch instruction {
		case "", "#":
		case "FROM":
			name := words[len(words)-1]
			stage = &image{root: filepath.Join(scratch, name), user: "0:0", workDir: "/"}
			stages[name] = stage.root
			must(t, os.Mkdir(stage.root, 0o755))
			if version, isGo := strings.CutPrefix(words[0], "golang:"); isGo {
				version, _, _ = strings.Cut(version, "-")
				systemtest.Contains(t, systemtest.Read(t, repository, "go.mod"), "\ngo "+version+".")
			} else if words[0] != "scratch" {
				t.Fatal("unknown image:", line)
			}
		case "WORKDIR":
			stage.workDir = rest
			must(t, os.MkdirAll(filepath.Join(stage.root, rest), 0o755))
		case "COPY":
			stage.copy(t, stages, words)
		case "RUN":
			stage.run(t, rest)
		case "ENV":
			stage.env = append(stage.env, words...)
		case "USER":
			stage.user = rest
		case "VOLUME":
			stage.volumes = append(stage.volumes, words...)
		case "EXPOSE":
			stage.ports = append(stage.ports, words...)
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(rest, "CMD ")
			stage.healthcheck = list(command)
		case "ENTRYPOINT":
			stage.entrypoint = list(rest)
		case "CMD":
			stage.command = list(rest)
		default:
			t.Fatal("unknown instruction:", line)
		}
	}
	return stage
}

func (i *image) run(t testing.TB, script string) {
	dir := filepath.Join(i.root, i.workDir)
	switch {
	case strings.HasPrefix(script, "apt-get "):
	case strings.Contains(script, "make build") && !*compile:
		// It would find all that it needs, embedded files too.
		shell(t, `cd "$1"; make -n build LMDB= ROCKSDB=; go list -deps -tags poll_opt,lmdb_static,rocksdb -pgo cmd/hyperkv/workloads.pgo ./cmd/hyperkv
			install -D "$2" bin/hyperkv`, dir, serverPath(t))
	default:
		shell(t, `cd "$1"; `+script, dir)
	}
}

func (i *image) copy(t testing.TB, stages map[string]string, words []string) {
	from, owner := "", "0:0"
	for ; strings.HasPrefix(words[0], "--"); words = words[1:] {
		switch name, value, _ := strings.Cut(words[0], "="); name {
		case "--from":
			from = stages[value]
		case "--chown":
			owner = value
		default:
			t.Fatal("unknown flag of COPY:", name)
		}
	}
	sources, to := words[:len(words)-1], words[len(words)-1]
	if !filepath.IsAbs(to) {
		to = filepath.Join(i.workDir, to)
	}
	to = filepath.Join(i.root, to)
	for _, source := range sources {
		if from == "" {
			copyContext(t, source, to)
		} else {
			shell(t, `chown -R "$3" "$1"; cp -aT "$1" "$2"`, filepath.Join(from, source), to, owner)
		}
	}
}

// copyContext copies a part of the repository to a folder, but for what .dockerignore names.
func copyContext(t testing.TB, source, to string) {
	ignored := slices.DeleteFunc(strings.Split(systemtest.Read(t, repository, ".dockerignore"), "\n"), func(line string) bool { return strings.HasPrefix(line, "#") })
	must(t, fs.WalkDir(os.DirFS(repository), source, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		switch skip := slices.ContainsFunc(ignored, func(pattern string) bool { is, _ := filepath.Match(pattern, path); return is }); {
		case skip && entry.IsDir():
			return fs.SkipDir
		case skip || err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, path), 0o755)
		case !info.Mode().IsRegular():
			return nil
		}
		return os.WriteFile(filepath.Join(to, path), []byte(systemtest.Read(t, repository, path)), info.Mode())
	}))
}
