package main

import (
	"bytes"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// What is generated is current; compatibility_test.go looks after the page that
// the binary cannot make.
func TestGeneratedDocs(t *testing.T) {
	f := func(page string, command ...string) {
		t.Helper()
		root, out := newRootCommand(), new(bytes.Buffer)
		root.SetArgs(command)
		root.SetOut(out)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		have, err := os.ReadFile(filepath.Join("../..", page))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(have, out.Bytes()) {
			t.Errorf("%s is not what \"hyperkv %s\" prints (%s): run \"make docs\"", page, strings.Join(command, " "),
				firstDifference(have, out.Bytes()))
		}
	}
	f("docs/configuration.md", "config", "docs")
	f("docs/commands.md", "docs", "commands")
}

// pages are the documents of the repository.
func pages(t *testing.T) []string {
	t.Helper()
	return filesOfTree(t, "*.md")
}

// filesOfTree returns the files of the repository whose names match a pattern.
func filesOfTree(t *testing.T, pattern string) (files []string) {
	t.Helper()
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		name := filepath.Base(path)
		switch matches, _ := filepath.Match(pattern, name); {
		case err != nil:
			return err
		case entry.IsDir() && (name == ".git" || name == "testdata" || name == "bin" || name == "data"):
			return filepath.SkipDir
		case matches:
			files = append(files, path)
		}
		return nil
	})
	if err != nil || len(files) < 6 {
		t.Fatalf("%s: files %q, error %v", pattern, files, err)
	}
	return files
}

var (
	linkPattern = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	codePattern = regexp.MustCompile("(?ms)^```.*?^```$|`[^`\n]+`")
)

// Every link between files of the repository leads somewhere, to a heading too.
func TestLinks(t *testing.T) {
	anchorsOf := map[string][]string{}
	for _, page := range pages(t) {
		for _, match := range linkPattern.FindAllStringSubmatch(codePattern.ReplaceAllString(read(t, page), ""), -1) {
			link := match[1]
			if strings.Contains(link, "://") {
				continue
			}
			file, anchor, _ := strings.Cut(link, "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %s: %v", page, link, err)
				continue
			}
			if anchor == "" {
				continue
			}
			if anchorsOf[target] == nil {
				anchorsOf[target] = anchors(read(t, target))
			}
			if !slices.Contains(anchorsOf[target], anchor) {
				t.Errorf("%s: %s: no such heading", page, link)
			}
		}
	}
}

var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// anchors are the names under which the headings of a page can be reached.
func anchors(page string) (names []string) {
	for _, line := range strings.Split(codePattern.ReplaceAllString(page, ""), "\n") {
		if heading, found := strings.CutPrefix(strings.TrimLeft(line, "#"), " "); found && strings.HasPrefix(line, "#") {
			name := notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), "")
			names = append(names, strings.ReplaceAll(name, " ", "-"))
		}
	}
	return names
}

// pathPattern finds a path from the root of the repository, and fileNamePattern the name of a Go file without a folder.
var (
	pathPattern     = regexp.MustCompile(`\b(?:cmd|engine|shard|netio|resp|bench|internal|persist|cluster|migrate|docs)/[\w/]+(?:\.go|\.md)?`)
	fileNamePattern = regexp.MustCompile(`(?:^|[^\w/*.])(\w+\.go)\b`)
)

// missingPaths returns the paths that a text names and the repository does not have.
func missingPaths(text string) (missing []string) {
	for _, path := range pathPattern.FindAllString(text, -1) {
		if strings.Contains(text, path+"<") || strings.HasSuffix(path, "/") {
			continue
		}
		if _, err := os.Stat(filepath.Join("../..", path)); err != nil {
			missing = append(missing, path)
		}
	}
	return missing
}

// Every file and package that the pages for contributors name is there.
func TestPagesNameFiles(t *testing.T) {
	for _, page := range []string{"CONTRIBUTING.md", "docs/ARCHITECTURE.md", "docs/packages.md", "docs/testing.md", "docs/performance.md", "docs/reference/cores.md"} {
		for _, path := range missingPaths(read(t, "../../"+page)) {
			t.Errorf("%s names %s, which does not exist", page, path)
		}
	}
}

// Every file and package that a doc.go names is there. A file of another package has to be named by its path from the
// root of the repository.
func TestPackageDocsNameFiles(t *testing.T) {
	for _, doc := range filesOfTree(t, "doc.go") {
		text := read(t, doc)
		missing := missingPaths(text)
		for _, match := range fileNamePattern.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(doc), match[1])); err != nil {
				missing = append(missing, match[1])
			}
		}
		for _, path := range missing {
			t.Errorf("%s names %s, which does not exist", strings.TrimPrefix(doc, "../../"), path)
		}
	}
}

// The map names every package, and none twice.
func TestMapNamesPackages(t *testing.T) {
	text, times := read(t, "../../docs/packages.md"), map[string]int{}
	for line := range strings.Lines(section(t, text, "The map")) {
		if row, isRow := strings.CutPrefix(line, "| `"); isRow {
			names, _, _ := strings.Cut(row, " |")
			for name := range strings.SplitSeq(names, ", ") {
				times[strings.Trim(name, "`")]++
			}
		}
	}
	testkit.DependOnTree(t)
	list, err := exec.Command("go", "list", "-e", "-f", "{{.ImportPath}}", "../../...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for path := range strings.FieldsSeq(string(list)) {
		name := strings.TrimPrefix(path, "hyperkv/")
		if times[name] != 1 {
			t.Errorf("%s has %d rows", name, times[name])
		}
		delete(times, name)
	}
	for name := range times {
		t.Errorf("there is no package %s", name)
	}
}

// The guides can be read in an evening. A page's part of the manual is its heading in the site's navigation.
func TestGuidesAreShort(t *testing.T) {
	const pageWordsMax, wordsMax = 2000, 35_000
	guides, _, found := strings.Cut(read(t, "../../deploy/site/mkdocs.yml"), "\n  - Reference:\n")
	names := regexp.MustCompile(`(?m) ([\w-]+\.md)$`).FindAllStringSubmatch(guides, -1)
	if !found || len(names) == 0 {
		t.Fatal("the navigation has no guides before its reference")
	}
	total := 0
	for _, name := range names {
		words := len(strings.Fields(read(t, "../../docs/"+name[1])))
		if total += words; words > pageWordsMax {
			t.Errorf("%s has %d words: leave something out, or move it to docs/reference", name[1], words)
		}
	}
	if total > wordsMax {
		t.Errorf("the guides have %d words", total)
	}
}

// Messages, alerts and installed files of earlier releases name these pages.
func TestReleasedLinks(t *testing.T) {
	const links = `backup.md cluster-runbook.md commands.md compatibility.md configuration.md doctor.md durability.md eviction.md#lfu install.md
		kubernetes.md metrics.md migration.md#start-in-redis-directory replication.md sentinel.md#the-sentinel-port storage.md storage-protocol.md
		tenants.md testing.md#the-judges tls.md`
	for link := range strings.FieldsSeq(links) {
		name, anchor, _ := strings.Cut(link, "#")
		if headings := anchors(read(t, "../../docs/"+name)); anchor != "" && !slices.Contains(headings, anchor) {
			t.Errorf("%s: no such heading", link)
		}
	}
}

// section is what a page has under a heading of the second level.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	_, text, found := strings.Cut(page, "\n## "+heading+"\n")
	if !found {
		t.Fatalf("there is no section %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// The pages for users have the words that operators search for. Code spans are exempt, because they quote messages.
func TestPagesUseTheFieldsWords(t *testing.T) {
	// These pages explain the names in the code, or repeat the summaries that COMMAND DOCS replies with.
	exempt := []string{"ARCHITECTURE.md", "packages.md", "commands.md", "compatibility.md"}
	prose := map[string]string{}
	for _, file := range pages(t) {
		name := strings.TrimPrefix(file, "../../")
		if (name == "README.md" || strings.HasPrefix(name, "docs/")) && !slices.Contains(exempt, filepath.Base(name)) {
			text := linkPattern.ReplaceAllString(codePattern.ReplaceAllString(read(t, file), "``"), "]")
			prose[name] = strings.Join(strings.Fields(text), " ")
		}
	}
	f := func(dialect, want string) {
		t.Helper()
		pattern := regexp.MustCompile(`(?i)\b(?:` + dialect + `)\b`)
		for name, text := range prose {
			if found := pattern.FindString(text); found != "" {
				t.Errorf("%s says %q: write %q", name, found, want)
			}
		}
	}
	f(`founding|founded|found a (?:new )?cluster`, "bootstrap")
	f(`hand(?:s|ed|ing)? on|errands?`, "forward")
	f(`c[ao]mes? to terms`, "TLS handshake")
	f(`ledger`, "CRDT metadata")
	f(`HTTP port`, "admin port")
}

// productStrings returns the string literals of the server's source, one per line. Tests, test helpers, benchmarks and
// the doctor are left out, because they quote messages that the server may no longer have.
func productStrings(t *testing.T) string {
	t.Helper()
	other := regexp.MustCompile(`_test\.go$|/(testkit|systemtest|bench|doctor|examples)/`)
	var literals strings.Builder
	for _, file := range filesOfTree(t, "*.go") {
		if other.MatchString(filepath.ToSlash(file)) {
			continue
		}
		source := []byte(read(t, file))
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(file, -1, len(source)), source, nil, 0)
		for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
			if text, err := strconv.Unquote(literal); kind == token.STRING && err == nil {
				literals.WriteString(text + "\n")
			}
		}
	}
	return literals.String()
}

// Each message in the first column of troubleshooting.md is in the source. An ellipsis stands for a variable part.
func TestTroubleshootingQuotesSource(t *testing.T) {
	literals, quoted := productStrings(t), 0
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*?) \\|").FindAllStringSubmatch(read(t, "../../docs/troubleshooting.md"), -1) {
		for _, message := range codePattern.FindAllString(row[1], -1) {
			quoted++
			for part := range strings.SplitSeq(strings.Trim(message, "`"), "…") {
				if !strings.Contains(literals, part) {
					t.Errorf("troubleshooting.md quotes %s, but no message contains %q", message, part)
				}
			}
		}
	}
	if quoted < 30 {
		t.Errorf("found only %d messages in troubleshooting.md", quoted)
	}
}

// Each row of clients.md names a test that exists.
func TestClientsPageNamesTests(t *testing.T) {
	named, rows := regexp.MustCompile("`(Test\\w+)` in `([^`]+)`"), 0
	for line := range strings.Lines(read(t, "../../docs/clients.md")) {
		if !strings.HasPrefix(line, "| ") || strings.HasSuffix(line, "| test |\n") {
			continue
		}
		rows++
		if match := named.FindStringSubmatch(line); match == nil {
			t.Errorf("clients.md names no test in %s", line)
		} else if !strings.Contains(read(t, "../../"+match[2]), "\nfunc "+match[1]+"(") {
			t.Errorf("clients.md names %s, which is not in %s", match[1], match[2])
		}
	}
	if rows == 0 {
		t.Error("clients.md lists no client")
	}
}

// The bounds that the compatibility page tells users are those of the engine.
func TestBoundsInPages(t *testing.T) {
	files, err := filepath.Glob("../../engine/*.go")
	if err != nil {
		t.Fatal(err)
	}
	source, page := "", read(t, compatibilityPage)
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			source += read(t, file)
		}
	}
	f := func(constant, sentence string) {
		t.Helper()
		match := regexp.MustCompile(constant + ` += (\d+) << 20`).FindStringSubmatch(source)
		if match == nil {
			t.Fatalf("package engine has no %s in MiB", constant)
		}
		if want := strings.ReplaceAll(sentence, "N", match[1]+" MiB"); !strings.Contains(page, want) {
			t.Errorf("docs/compatibility.md does not say %q", want)
		}
	}
	f("outputHoldBytes", "while N of replies are unread")
	f("outputResumeBytes", "once N are left")
	f("inputHeldBytes", "waits, up to N")
}

// The programs in the pages are the examples that the compiler and the tests know.
func TestExamplesInPages(t *testing.T) {
	examples := dedent(readAll(t, "../../engine/embedded/*_test.go") + readAll(t, "../../shard/crdt/*_test.go") + readAll(t, "../../shard/crdt/*/*_test.go"))
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$")
	seen := 0
	for _, page := range []string{"../../README.md", "../../docs/embedding.md", "../../docs/crdt.md"} {
		for _, match := range blocks.FindAllStringSubmatch(read(t, page), -1) {
			seen++
			if !strings.Contains(examples, dedent(match[1])) {
				t.Errorf("%s: no example of engine/embedded or shard/crdt says\n%s", page, match[1])
			}
		}
	}
	if seen == 0 {
		t.Error("no page shows a program")
	}
}

func TestNamesForCustomBackends(t *testing.T) {
	sources := map[string]string{"backend": readAll(t, "../../persist/backend/*.go"), "backendtest": readAll(t, "../../persist/backend/backendtest/*.go")}
	names := regexp.MustCompile(`\b(backend|backendtest)\.([A-Z]\w*)`).FindAllStringSubmatch(read(t, "../../docs/custom-backend.md"), -1)
	for _, name := range names {
		if !regexp.MustCompile(`(?m)^(type|func) ` + name[2] + `\b`).MatchString(sources[name[1]]) {
			t.Errorf("custom-backend.md shows %s, which does not exist", name[0])
		}
	}
	if len(names) == 0 {
		t.Error("custom-backend.md shows no name")
	}
}

// readAll joins the files that match a pattern.
func readAll(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, file := range files {
		all.WriteString(read(t, file))
	}
	return all.String()
}

// dedent leaves out all indentation.
func dedent(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return strings.Join(lines, "\n")
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
