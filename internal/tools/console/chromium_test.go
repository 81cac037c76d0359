package console_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var screenshots = flag.String("screenshots", "", "write what the browser shows into this folder")

// patience is how long anything is waited for.
const patience = 45 * time.Second

// A browser is a tab of Chromium, driven by the DevTools protocol over a pipe.
type browser struct {
	t        *testing.T
	commands *os.File
	pipe     *os.File
	replies  *bufio.Reader
	id       int
	session  string
	// requests are the URLs that the page has asked for, and complaints its exceptions and breaches of its policy.
	requests, complaints []string
}

func startBrowser(t *testing.T) *browser {
	t.Helper()
	program := testkit.Program(t, "chromium")
	theirIn, commands, err1 := os.Pipe()
	replies, theirOut, err2 := os.Pipe()
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	home := t.TempDir()
	cmd := exec.Command(program, "--headless", "--remote-debugging-pipe", "--user-data-dir="+home, "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*", "--hide-scrollbars")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	cmd.Env = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_CACHE_HOME="+home)
	cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{theirIn, theirOut}, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	b := &browser{t: t, commands: commands, pipe: replies, replies: bufio.NewReader(replies)}
	t.Cleanup(func() {
		kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		commands.Close() // which ends it
		late := time.AfterFunc(5*time.Second, kill)
		_ = cmd.Wait()
		late.Stop()
		kill()
		replies.Close()
		for _, complaint := range b.complaints {
			t.Errorf("the browser says: %s", complaint)
		}
	})
	b.newTab()
	return b
}

// newTab opens a tab, which b then drives. To go back to a tab, set b.session to what it was.
func (b *browser) newTab() {
	var made struct{ TargetID, SessionID string }
	b.session = ""
	b.call("Target.createTarget", object{"url": "about:blank"}, &made)
	b.call("Target.attachToTarget", object{"targetId": made.TargetID, "flatten": true}, &made)
	b.session = made.SessionID
	for _, domain := range []string{"Runtime", "Log", "Network"} {
		b.call(domain+".enable", nil, nil)
	}
	b.call("Emulation.setFocusEmulationEnabled", object{"enabled": true}, nil)
	b.resize(1360, 900)
}

type object = map[string]any

func (b *browser) call(method string, params object, result any) {
	b.t.Helper()
	if err := b.try(method, params, result); err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
}

func (b *browser) try(method string, params object, result any) error {
	b.id++
	message, _ := json.Marshal(struct {
		ID      int    `json:"id"`
		Session string `json:"sessionId,omitempty"`
		Method  string `json:"method"`
		Params  object `json:"params,omitempty"`
	}{b.id, b.session, method, params})
	if _, err := b.commands.Write(append(message, 0)); err != nil {
		return err
	}
	_ = b.pipe.SetReadDeadline(time.Now().Add(patience))
	for {
		text, err := b.replies.ReadBytes(0)
		if err != nil {
			return err
		}
		var m struct {
			ID            int
			Method        string
			Result, Error json.RawMessage
			Params        struct {
				Request struct{ URL string }
				Entry   struct{ Source, Level string }
			}
		}
		_ = json.Unmarshal(text[:len(text)-1], &m) // other events have other types under these names
		switch entry := m.Params.Entry; {
		case m.Method == "Network.requestWillBeSent":
			b.requests = append(b.requests, m.Params.Request.URL)
		case m.Method == "Runtime.exceptionThrown", entry.Level == "error" && entry.Source != "network":
			b.complaints = append(b.complaints, string(text))
		case m.ID != b.id:
		case m.Error != nil:
			return fmt.Errorf("%s", m.Error)
		case result == nil:
			return nil
		default:
			return json.Unmarshal(m.Result, result)
		}
	}
}

func (b *browser) open(url string) { b.call("Page.navigate", object{"url": url}, nil) }

func (b *browser) resize(width, height int) {
	b.call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}, nil)
}

func (b *browser) prefer(scheme string) {
	b.call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// value is that of an expression as text; "" while a page is being loaded.
func (b *browser) value(expression string) string {
	var r struct{ Result struct{ Value string } }
	_ = b.try("Runtime.evaluate", object{"expression": "String(" + expression + ")"}, &r)
	return r.Result.Value
}

// await waits until the value of an expression has a text in it.
func (b *browser) await(expression, want string) {
	b.t.Helper()
	testkit.Eventually(b.t, testkit.Last(func() string {
		return fmt.Sprintf("%q in %s, which is %q. The page says:\n%s", want, expression, b.value(expression), b.value("document.body.innerText"))
	}), func() bool { return strings.Contains(b.value(expression), want) })
}

// sees waits until an element is visible, with a text.
func (b *browser) sees(selector, want string) {
	b.t.Helper()
	b.await("(e => e?.checkVisibility() ? e.innerText : '')(document.querySelector("+strconv.Quote(selector)+"))", want)
}

// press presses keys, as they are named in events.
func (b *browser) press(keys ...string) {
	for _, key := range keys {
		down := object{"type": "keyDown", "key": key, "windowsVirtualKeyCode": map[string]int{"Enter": 13, "Tab": 9, "Escape": 27}[key]}
		if len(key) == 1 {
			down["text"] = key
		} else if key == "Enter" {
			down["text"] = "\r"
		}
		b.call("Input.dispatchKeyEvent", down, nil)
		b.call("Input.dispatchKeyEvent", object{"type": "keyUp", "key": key}, nil)
	}
}

// enter types a line into what has the focus.
func (b *browser) enter(line string) {
	b.call("Input.insertText", object{"text": line}, nil)
	b.press("Enter")
}

// photograph keeps the whole page, if that is asked for.
func (b *browser) photograph(name string) {
	if *screenshots == "" {
		return
	}
	var shot struct{ Data string }
	b.call("Page.captureScreenshot", object{"captureBeyondViewport": true}, &shot)
	png, _ := base64.StdEncoding.DecodeString(shot.Data)
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), png, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// click clicks the first visible element of a selector that has a text, once there is such an element.
func (b *browser) click(selector, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("(e => e ? (e.focus(), e.click(), 'clicked') : '')([...document.querySelectorAll(%q)].find(e => e.checkVisibility() && !e.disabled && e.innerText.includes(%q)))",
		selector, text), "clicked")
}

// fill replaces the text of an input, which keeps the focus.
func (b *browser) fill(selector, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("(e => e.checkVisibility() && (e.focus(), e.select(), true))(document.querySelector(%q))", selector), "true")
	b.call("Input.insertText", object{"text": text}, nil)
}

// turnTo follows a link of the navigation.
func (b *browser) turnTo(page string) {
	b.t.Helper()
	b.click("nav a", page)
	b.sees("nav [aria-current]", page)
}

// step runs a part of a test in this browser.
func (b *browser) step(name string, f func(*testing.T, *browser)) {
	outer := b.t
	outer.Run(name, func(t *testing.T) {
		b.t = t
		defer func() { b.t = outer }()
		f(t, b)
	})
}

// reload waits until the page is logged in again.
func (b *browser) reload() {
	b.t.Helper()
	b.value("window.old = true")
	b.call("Page.reload", nil, nil)
	b.await("!window.old && document.body.classList.contains('in')", "true")
}

// paste replaces the text of an input by way of the clipboard.
func (b *browser) paste(selector, text string) {
	b.t.Helper()
	b.call("Browser.grantPermissions", object{"permissions": []string{"clipboardReadWrite", "clipboardSanitizedWrite"}}, nil)
	b.await(fmt.Sprintf("(e => e.checkVisibility() && (e.focus(), e.select(), true))(document.querySelector(%q))", selector), "true")
	literal, _ := json.Marshal(text)
	b.value(fmt.Sprintf("window.copied = false, navigator.clipboard.writeText(%s).then(() => { window.copied = true; })", literal))
	b.await("window.copied", "true")
	b.call("Input.dispatchKeyEvent", object{"type": "keyDown", "key": "v", "modifiers": 2, "commands": []string{"paste"}}, nil)
}

// chooseFile gives the file input of the dialog a file with this content.
func (b *browser) chooseFile(content string) {
	b.t.Helper()
	path := filepath.Join(b.t.TempDir(), "upload")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		b.t.Fatal(err)
	}
	b.await("document.querySelector('#dialog input[type=file]').checkVisibility()", "true")
	var found struct{ Result struct{ ObjectID string } }
	b.call("Runtime.evaluate", object{"expression": "document.querySelector('#dialog input[type=file]')"}, &found)
	b.call("DOM.setFileInputFiles", object{"objectId": found.Result.ObjectID, "files": []string{path}}, nil)
}

// download clicks a Download button, and returns the content of the file, which must have the name.
func (b *browser) download(selector, name string) string {
	b.t.Helper()
	folder := b.t.TempDir()
	b.call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": folder}, nil)
	b.click(selector, "Download")
	var content []byte
	testkit.Eventually(b.t, "the file "+name, func() bool {
		b.value("0") // the browser stops when nobody reads its events
		content, _ = os.ReadFile(filepath.Join(folder, name))
		return len(content) > 0
	})
	return string(content)
}

// accept submits the dialog, and waits until the dialog has closed.
func (b *browser) accept(action string) {
	b.t.Helper()
	b.click("#dialog-accept", action)
	b.await("document.getElementById('dialog').open", "false")
}

// refuses submits the dialog, and waits for the reason why the dialog stays open.
func (b *browser) refuses(action, why string) {
	b.t.Helper()
	b.click("#dialog-accept", action)
	b.sees("#dialog-problem", why)
}

// run pastes text into the command line, and waits until all of it is answered.
func (b *browser) run(text string) {
	b.t.Helper()
	b.paste("#line", text)
	b.press("Enter")
	b.await("document.getElementById('line').readOnly", "false")
}

// openKey searches for a name as it is printed, and waits for the key's title.
func (b *browser) openKey(printed string) {
	b.t.Helper()
	b.paste("#pattern", printed)
	b.value("document.querySelector('#key h2')?.remove()")
	b.press("Enter")
	b.sees("#key h2", printed)
}
