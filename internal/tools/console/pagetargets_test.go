package console_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The page does what it shows: fields take what is typed or pasted, or refuse it, and actions reach the target that they name.
func TestPageDoesWhatItShows(t *testing.T) {
	b := startBrowser(t)
	b.step("command line", pageOfCommandLine)
	b.step("readers", pageReadsWhatItPrints)
	b.step("fields", pageOfFields)
	b.step("backslashes", pageKeepsBackslashes)
	b.step("tenant and two users", pageOfTenant)
}

const lastOutput = "#output pre:last-child"

func pageOfCommandLine(t *testing.T, b *browser) {
	s := start(t)
	zero, nine := testkit.Connect(t, s.Server), testkit.Connect(t, s.Server)
	testkit.Must(t, nine, "SELECT", "9")
	for _, c := range []*testkit.Conn{zero, nine} {
		testkit.Must(t, c, "MSET", "a", "1", "b", "1", "c", "1", "d", "1", "old", "1", "keep", "kept")
	}
	// where returns whether database 0 and database 9 have a key.
	where := func(key string) string {
		return fmt.Sprint(testkit.Must(t, zero, "EXISTS", key).Int, testkit.Must(t, nine, "EXISTS", key).Int)
	}
	b.open(s.url + "/#command")
	b.run("DEL old\r\nGET keep\r\n")
	b.sees(lastOutput, `"kept"`)
	equal(t, "old and keep", where("old")+", "+where("keep"), "0 1, 1 1")
	b.run("SELECT 99\nDEL a")
	b.sees(lastOutput, "1 line did not run:\nDEL a")
	b.run("DEL a\ndb9> DEL b")
	b.sees(lastOutput, "Nothing has run. Line 2 has the prompt of db9")
	b.run("db0(TX)> DEL a")
	b.sees(lastOutput, "Line 1 has the prompt of a transaction")
	b.run("DEL a; get keep")
	b.sees(lastOutput, "Line 1 has a ; before get")
	b.run("MULTI")
	b.run("db0(TX)> DEL a; b\ndb0(TX)> DISCARD")
	b.sees("#output", "QUEUED")

	// A confirmation is for one text in one database.
	b.run("DEL a\nFLUSHDB")
	b.sees(lastOutput, "FLUSHDB in db0 cannot be undone. Nothing has run")
	b.run("SELECT 9")
	b.run("DEL a\nFLUSHDB")
	b.sees(lastOutput, "FLUSHDB in db9 cannot be undone")
	equal(t, "a", where("a"), "1 1")
	b.paste("#line", "MULTI\nINCR visits\nEXEC")
	b.photograph("command-lines")
	b.resize(375, 740)
	b.fitsPhone("command-lines")
	b.resize(1360, 900)

	b.reload()
	b.sees("#prompt", "db9>")
	b.run("DEL a")
	equal(t, "a after a reload", where("a"), "1 0")

	// Each tab has its database and its transaction.
	b.run("MULTI\nDEL c")
	first := b.session
	b.newTab()
	b.open(s.url + "/#command")
	b.sees("#prompt", "db0>")
	b.run("DEL b")
	equal(t, "b from another tab", where("b"), "0 1")

	// Stop ends a text after the line that is running.
	b.value("new MutationObserver((_, o) => { o.disconnect(); document.getElementById('run').click(); }).observe(document.getElementById('output'), {childList: true})")
	b.run("PING\nDEL keep")
	b.sees(lastOutput, "1 line did not run")
	second := b.session
	b.session = first

	// After a restart the tabs log in again, into one session.
	token := b.value("profile.token")
	testkit.Must(t, zero, "SAVE")
	s.Stop()
	s.Server = s.Restart(t)
	zero, nine = testkit.Connect(t, s.Server), testkit.Connect(t, s.Server)
	testkit.AwaitReply(t, nine, "PONG", "PING")
	testkit.Must(t, nine, "SELECT", "9")
	for _, b.session = range []string{second, first} {
		b.await(fmt.Sprintf("profile.token !== %q && profile.token === kept.get('token') && !resuming", token), "true")
	}
	b.sees("#prompt", "db9(TX)>")
	b.run("DEL d\nEXEC")
	b.sees("#output", "Not sent: the connection has ended")
	equal(t, "c and d of a lost transaction", where("c")+", "+where("d"), "1 1, 1 1")
	b.sees("#prompt", "db9>")
	b.run("DEL d")
	equal(t, "d after a restart", where("d"), "1 0")
	b.run("DEL a\nFLUSHDB")
	b.run("DEL a\nFLUSHDB")
	equal(t, "keep after a confirmation", where("keep"), "1 0")
	b.session = second
	b.run("GET keep")
	b.sees(lastOutput, `"kept"`)
	b.open("about:blank")
}

// pageReadsWhatItPrints calls the functions of the page.
func pageReadsWhatItPrints(t *testing.T, b *browser) {
	b.open(start(t).url)
	b.sees("#logout", "default")
	f := func(reader, text, want string) {
		t.Helper()
		equal(t, reader+" "+text, b.value(fmt.Sprintf("attempt(%s, %q) ?? 'refused'", reader, text)), want)
	}
	for text, want := range map[string]string{"90": "90", " 23h 59m ": "86340", "TTL 1d 2h": "93600", "1.5h": "5400", "2 weeks": "1209600", "1h30m": "5400", "(integer) 7": "7",
		"": "0", "none": "0", "0": "refused", "-1": "refused", "1,000": "refused", "1.000": "refused", "1.000s": "refused", "1e3": "refused", "500ms": "refused",
		"1M": "refused", "1h 30": "refused", "1 000s": "refused", "12:30": "refused", "0.5s": "refused", "99999999999999999999": "refused"} {
		f("readTTL", text, want)
	}
	for text, want := range map[string]string{"6162 63\n64": "abcd", "0x61, 0x62": "ab", `\x61\x62`: "ab", "61:62": "ab", "6 1": "refused", "61 62   ab": "refused",
		"00000000  61 62     ab": "ab", "00000000  61 63     ab": "refused", "00000000  61  a\n00000010  62  b": "refused"} {
		f("readHex", text, want)
	}
	for text, want := range map[string]string{" user ": "*user*", "user:*": "user:*", `cart\[12\]`: `*cart\[12\]*`, `"cart[12]"`: `*cart\[12\]*`, "a[b": `*a\[b*`, `a\nb`: "*a\nb*",
		`App\Models`: `*App\\Models*`, `\x2a`: `*\**`, "[a-c]": "[a-c]"} {
		f("readSearch", text, want)
	}
	for text, want := range map[string]string{" -1.5e3\n": "-1.5e3", `"inf"`: "inf", "1,5": "refused", "": "refused"} {
		f("readScore", text, want)
	}

	// Every name of up to three awkward parts comes back from each form in which it is printed.
	equal(t, "names that do not come back", b.value(`(() => {
		const parts = ['', ' ', '"', "'", '\\', 'n', 'x41', '\n', '\r', '\0', '\xff', '*', '[', ']', '-', 'ab', utf8('é'), utf8('\u00a0'), utf8('\ufeff'), utf8('\u2028')];
		const names = parts.flatMap(a => parts.flatMap(b => parts.map(c => a + b + c)));
		const survives = name => readName(printedName(name)) === name && readName(listedName(name)) === name && readHex(hex(name)) === name &&
			readHex(hexDump(name, 4096, 8)) === name && readGlob(printedGlob(literalGlob(name))) === literalGlob(name);
		return JSON.stringify([names.length, names.filter(name => !attempt(survives, name)).slice(0, 5)]);
	})()`), "[8000,[]]")
}

func pageOfFields(t *testing.T, b *browser) {
	s := start(t)
	c := testkit.Connect(t, s.Server)
	testkit.Must(t, c, "SELECT", "3")
	const odd, printed = "a \"b\"\\\n\xff ", `"a \"b\"\\\n\xff "`
	testkit.Must(t, c, "MSET", "cart[12]", "mine", "cart1", "other", odd, "v", `App\new`, "v")
	b.open(s.url + "/#browser")
	b.sees("#tree", "No keys match")
	b.value("(e => (e.value = 3, e.onchange()))(document.getElementById('database'))")
	b.reload()
	b.openKey("cart[12]")
	b.sees("#key", "mine")
	b.sees("#key .title", "db3")
	b.sees("#tree", "cart1")
	b.photograph("exact-name")
	b.click("#delete-keys", "Delete")
	b.press("Enter")
	b.sees("#dialog .content", "cart[12]")
	b.click("#dialog-cancel", "Cancel")
	b.paste("#pattern", "cart1\ncart2")
	b.await("document.getElementById('pattern').validationMessage", "takes one line")
	b.paste("#pattern", `App\new`+"\n")
	b.press("Enter")
	b.sees("#key h2", `"App\\new"`)

	// The title is a word for the search and for the command line.
	b.openKey(printed)
	b.turnTo("Command")
	b.run("SELECT 3\nSET " + printed + " changed")
	b.turnTo("Browser")

	// The key is no longer the one that is shown.
	b.click(".actions button", "Delete")
	b.sees("#dialog .target", "db3")
	b.refuses("Delete", "another client has changed this key")
	b.photograph("delete-changed")
	testkit.Expect(t, c, `"changed"`, "GET", odd)
	b.click("#dialog label", "even though")
	b.accept("Delete")
	testkit.Expect(t, c, "(nil)", "GET", odd)

	// A name or a value that may be printed is asked about, and CR LF stays.
	b.click("#new-key", "New")
	b.paste("#dialog textarea", printed+"\n")
	b.paste("#dialog .fields textarea", "one\r\ntwo\\")
	b.refuses("Create", "how the name is meant")
	b.click("#dialog button", "Remove it")
	b.refuses("Create", "how the name is meant")
	b.resize(375, 740)
	b.fitsPhone("question")
	b.resize(1360, 900)
	b.click("#dialog button", "Read it as printed")
	b.accept("Create")
	equal(t, "the new value", testkit.Must(t, c, "GET", odd).Text(), "one\r\ntwo\\")
	b.openKey("cart1")
	b.click(".actions button", "Edit")
	b.paste("#dialog textarea", `C:\new`)
	b.refuses("Save", "how the value is meant")
	b.click("#dialog button", "Keep it as typed")
	b.accept("Save")
	equal(t, "a backslash", testkit.Must(t, c, "GET", "cart1").Text(), `C:\new`)

	// A TTL as it is printed, and a TTL that is saved unchanged.
	b.click(".actions button", "Set TTL")
	b.paste("#dialog input", "0")
	b.refuses("Save", "would delete")
	b.paste("#dialog input", "23h 59m")
	b.accept("Save")
	equal(t, "hours left", testkit.Must(t, c, "TTL", "cart1").Int/3600, 23)
	expiry := testkit.Ask(t, c, "PEXPIRETIME", "cart1")
	b.click(".actions button", "Set TTL")
	b.accept("Save")
	b.click(".actions button", "Rename")
	b.fill("#dialog textarea", "cart[12]")
	b.refuses("Rename", "already exists")
	b.fill("#dialog textarea", "cart2")
	b.accept("Rename")
	b.sees("#key h2", "cart2")
	testkit.Expect(t, c, expiry, "PEXPIRETIME", "cart2")

	// An empty TTL says that there is none.
	testkit.Must(t, c, "PERSIST", "cart2")
	b.click(".actions button", "Reload")
	b.sees("#key", "none")
	testkit.Must(t, c, "EXPIRE", "cart2", "1000")
	b.click(".actions button", "Set TTL")
	b.refuses("Save", "changed")
	b.click("#dialog button", "Cancel")

	// Of a field that is too long to be shown, the length is compared.
	testkit.Must(t, c, "DEL", "cart2")
	testkit.Must(t, c, "HSET", "cart2", "long", strings.Repeat("x", 700_000))
	b.click(".actions button", "Reload")
	b.click("#key button", "Remove")
	testkit.Must(t, c, "HSET", "cart2", "long", "of another client")
	b.refuses("Remove", "changed")
	b.click("#dialog button", "Cancel")

	// The field is the one that is shown, but SWAPDB has brought another key.
	testkit.Must(t, c, "HSET", "user", "admin", "yes", "name", "ada")
	testkit.Must(t, testkit.Connect(t, s.Server), "HSET", "user", "admin", "yes", "name", "bob")
	b.openKey("user")
	b.click("#key button", "Remove")
	testkit.Must(t, c, "SWAPDB", "0", "3")
	b.refuses("Remove", "changed this key")
	b.click("#dialog label", "even though")
	b.accept("Remove")
	testkit.Expect(t, c, "(integer) 1", "HLEN", "user")

	// A list element that is too long to be shown is compared whole.
	long := strings.Repeat("x", 700_000)
	testkit.Must(t, c, "RPUSH", "queue", long+"a", "short")
	b.openKey("queue")
	b.await("document.querySelector('.rows button:disabled').title", "too large")
	b.click("#key tbody tr:first-child button", "Remove")
	testkit.Must(t, c, "LSET", "queue", "0", long+"b")
	b.refuses("Remove", "changed this value")
	testkit.Must(t, c, "LSET", "queue", "0", long+"a")
	b.accept("Remove")
	testkit.Expect(t, c, `1) "short"`, "LRANGE", "queue", "0", "-1")

	// Channels are printed and read as keys are.
	b.turnTo("Channels")
	b.paste("#tail-channel", `a\xff*`)
	b.click("#listen", "Subscribe")
	b.sees("#tail-state", `subscribed to a\xff*`)
	b.paste("#publish-channel", `a\xff\n`)
	b.paste("#publish-message", "two\nlines")
	b.press("Enter")
	b.sees("#messages li", `a\xff\ntwo\nlines`)
	b.turnTo("Settings")
	b.paste("#settings-filter", "--metrics-port")
	b.sees("#settings-rows tr", "metrics_port")
}

func (b *browser) logIn(user, password string) {
	b.t.Helper()
	b.fill("#user", user)
	b.fill("#password", password)
	b.press("Enter")
	b.sees("#logout", strings.TrimSpace(user))
}

func pageOfTenant(t *testing.T, b *browser) {
	s := start(t, "--auth-password", "secret")
	c := s.admin(t)
	testkit.Must(t, c, strings.Fields("ACL SETUSER shop on >pw db=5,7 ~* &shop:* +@all -@admin -@dangerous maxclients=50")...)
	testkit.Must(t, c, "SELECT", "5")
	testkit.Must(t, c, "HSET", "basket", "lamp", "2")
	b.open(s.url)
	b.logIn(" shop ", "pw")
	b.click(".entry", "basket")
	b.sees("#key .rows", "lamp")
	equal(t, "databases", b.value("[...document.getElementById('database').options].map(o => o.text)"), "db5,db7")
	b.photograph("tenant")
	b.click("#delete-keys", "Delete")
	b.enter("*")
	b.sees("#dialog-problem", "+bulkdel")
	b.click("#dialog-cancel", "Cancel")
	b.turnTo("Command")
	b.sees("#prompt", "db5>")
	b.run("HGET basket lamp")
	b.sees(lastOutput, `"2"`)
	testkit.Expect(t, c, `"2"`, "HGET", "basket", "lamp")
	v := s.visit(t)
	has(t, v.login("shop", "pw"), "200 ")
	has(t, v.run("HGET basket lamp"), `"2"`)

	// Another tab logs in as another user. What the first tab has prepared does not run as that user.
	b.turnTo("Browser")
	b.click(".actions button", "Delete")
	first := b.session
	b.newTab()
	b.open(s.url)
	b.sees("#logout", "shop")
	b.value("logIn({password: 'secret'})")
	b.session = first
	b.sees("#logout", "default")
	b.await("[document.getElementById('dialog').open, document.querySelector('main').textContent.includes('basket')]", "false,false")
	b.sees("#tree", "No keys match")

	// Nor does it if the tab has not heard of the login yet, as here, where no event tells the tab.
	b.value("logIn({user: 'shop', password: 'pw'}).then(() => post('run', {line: 'SET sent 1'})).catch(error => { window.refused = error.message; })")
	b.await("window.refused", "The session has ended")
	b.sees("#logout", "shop")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "sent")
}

// The old values have an invisible character, which the editor has to escape.
func pageKeepsBackslashes(t *testing.T, b *browser) {
	const old, pasted, field = "[\"a\u200db\"]", `["C:\\new\\table","\n"]`, "#dialog textarea"
	s := start(t)
	c := testkit.Connect(t, s.Server)
	b.open(s.url + "/#browser")
	edit := func(create ...string) {
		testkit.Must(t, c, create...)
		b.openKey(create[1])
		b.click(".actions button", "Edit")
	}
	saved := func(want string, read ...string) {
		t.Helper()
		b.accept("Save")
		equal(t, read[1], testkit.Must(t, c, read...).Text(), want)
	}
	edit("JSON.SET", "untouched", "$", old)
	saved(old, "JSON.GET", "untouched")
	for i, text := range []string{pasted, pasted + "\r\n"} {
		document, str := fmt.Sprint("document", i), fmt.Sprint("string", i)
		edit("JSON.SET", document, "$", old)
		b.paste(field, text)
		saved(pasted, "JSON.GET", document)
		edit("SET", str, old)
		b.paste(field, text)
		saved(text, "GET", str)
	}
	for answer, want := range map[string]string{"Keep": `C:\new`, "Read": "C:\new"} {
		edit("SET", answer, old)
		b.await("(e => (e.focus(), e.setSelectionRange(0, 0), e === document.activeElement))(document.querySelector('#dialog textarea'))", "true")
		b.call("Input.insertText", object{"text": `C:\new`}, nil)
		b.refuses("Save", "how the pasted text is meant")
		b.click("#dialog button", answer)
		saved(want+old, "GET", answer)
	}
}
