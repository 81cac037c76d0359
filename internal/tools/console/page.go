package console

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
)

var (
	//go:embed web/page.html
	markup string
	//go:embed web/page.css
	style string
	//go:embed web/*.js
	modules embed.FS
)

// moduleOrder lists each module of the page after those that it imports.
var moduleOrder = []string{"dom", "bytes", "typed", "api", "panels", "charts", "dashboard", "dialog", "editor", "tree", "viewer", "edits", "groups", "value",
	"bulkdelete", "browser", "results", "indexes", "channels", "reports", "command", "main"}

// moduleSyntax matches the import lines and the export keywords of a module.
var moduleSyntax = regexp.MustCompile(`(?m)^(import .*\n|export )`)

// joinModules makes one script of the modules, so that the policy can name the script by its hash. The modules then share
// one scope: their top-level names must differ.
func joinModules() string {
	script := "'use strict';\n"
	for _, name := range moduleOrder {
		text, err := modules.ReadFile("web/" + name + ".js")
		if err != nil {
			panic(err)
		}
		script += moduleSyntax.ReplaceAllString(string(text), "")
	}
	return script
}

// page is markup, style and script in one, with the policy that lets nothing else run, be loaded, or become markup.
var page = sync.OnceValues(func() (html, policy string) {
	script := joinModules()
	hash := func(text string) string {
		sum := sha256.Sum256([]byte(text))
		return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	}
	html = strings.NewReplacer("<style></style>", "<style>"+style+"</style>", "<script></script>", "<script>"+script+"</script>").Replace(markup)
	return html, "default-src 'none'; script-src " + hash(script) + "; style-src " + hash(style) + "; img-src data:; base-uri 'none'; " +
		"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'"
})

// servePage lets a browser that may be on this machine go to the proof port.
func servePage(w http.ResponseWriter, near bool) {
	html, policy := page()
	if near {
		policy += " http://127.0.0.1:*"
	}
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = io.WriteString(w, html)
}
