//go:build linux

package packaging

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
)

// The commands and the program of the page work as they are written. git is told that the page's host is a
// folder, and may use nothing but folders; other modules come from this machine's cache.
func TestLibraryFromGitURL(t *testing.T) {
	t.Parallel()
	current(t) // which compiles the standard library and the other modules for both
	_, section, _ := strings.Cut(systemtest.Read(t, tree, "docs/install.md"), "\n## The Go library\n")
	blocks := regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$").FindAllStringSubmatch(section, 2)
	if len(blocks) != 2 {
		t.Fatal("the page has no commands, or no program")
	}
	dir := t.TempDir()
	write(t, dir+"/gitconfig", `[url "file://`+filepath.Dir(repository(t))+`/"]
	insteadOf = https://git.example.com/team/
[protocol]
	allow = never
[protocol "file"]
	allow = always
`)
	write(t, dir+"/app/main.go", blocks[1][1])
	cache := strings.TrimSpace(run(t, "", "go", "env", "GOMODCACHE"))
	out := run(t, dir+"/app", "env", "GIT_CONFIG_GLOBAL="+dir+"/gitconfig", "GOMODCACHE="+dir+"/modules",
		"GOPROXY=file://"+cache+"/cache/download", "GONOPROXY=", "GOSUMDB=off", "GOFLAGS=-modcacherw -trimpath",
		"sh", "-ec", "go mod init app\n"+blocks[0][1]+"go run -tags 'netgo osusergo' -gcflags 'hyperkv/...=-N -l' .")
	systemtest.Contains(t, out, "\nhello true <nil>\n")
	systemtest.Contains(t, systemtest.Read(t, dir, "app/go.mod"), "replace hyperkv => git.example.com/team/hyperkv.git v0.0.0-")
}
