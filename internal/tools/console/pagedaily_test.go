package console_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestPageForDailyWork(t *testing.T) {
	b := startBrowser(t)
	s := start(t, "--enable-debug-command", "yes")
	c := testkit.Connect(t, s.Server)
	b.prefer("light")
	for name, f := range map[string]func(*testing.T, *browser, *testkit.Conn){"collections": pageOfCollections, "streams": pageOfStreams,
		"documents": pageOfDocuments, "files": pageOfFiles, "decoding": pageOfDecoding, "deletion": pageOfDeletion, "under way": pageOfActionUnderWay} {
		b.step(name, func(t *testing.T, b *browser) {
			testkit.Must(t, c, "FLUSHALL")
			b.open("about:blank")
			b.open(s.url + "/#browser")
			b.sees("#tree", "No keys match")
			f(t, b, c)
			b.await("window.hit + ' ' + document.images.length", "undefined 0")
		})
	}
}

// photographBoth also checks that the page fits a phone.
func (b *browser) photographBoth(name string) {
	b.t.Helper()
	b.photograph(name)
	b.resize(375, 740)
	b.fitsPhone(name)
	b.resize(1360, 900)
}

func pageOfCollections(t *testing.T, b *browser, c *testkit.Conn) {
	testkit.Load(t, c, 20_000, func(i int) []string { return []string{"HSET", "prices", fmt.Sprintf("sku:%05d", i), strconv.Itoa(i)} })
	testkit.Must(t, c, "HSET", "prices", "sku[1]", markup, "sku1", "another")
	b.openKey("prices")
	b.sees("#key tbody tr:nth-child(2)", "sku:00000")
	b.paste("#member-search", "1234")
	b.press("Enter")
	b.sees("#member-count", "12 found")
	b.paste("#member-search", "sku[1]")
	b.press("Enter")
	b.sees("#key tbody tr", markup)
	b.click(".rows button", "TTL")
	b.enter("2d 1h 30m")
	b.sees("#key tbody tr", "2d 1h")
	equal(t, "hours of the field", testkit.Must(t, c, "HTTL", "prices", "FIELDS", "1", "sku[1]").Elems[0].Int/3600, 49)
	b.await("document.getElementById('dialog').open", "false")
	b.photographBoth("hash-search")

	testkit.Must(t, c, "SADDEX", "online", "EX", "5400", "MEMBERS", "1", "ada")
	b.openKey("online")
	b.click(".rows button", "Edit")
	b.fill("#dialog textarea", "bob")
	b.accept("Save")
	b.sees("#key tbody tr", "bob\t1h")

	testkit.Must(t, c, "EVAL", "for i = 1, 150000 do redis.call('ZADD', KEYS[1], i, 'player' .. i) end", "1", "scores")
	b.openKey("scores")
	b.paste("#member-search", "yer149999")
	b.press("Enter")
	b.sees("#key tbody tr", "player149999")
	b.sees("#member-count", "too large to sort")
}

func pageOfDocuments(t *testing.T, b *browser, c *testkit.Conn) {
	testkit.Must(t, c, "JSON.SET", "profile", "$", fmt.Sprintf(`{"id":9007199254740993,"score":1.0,"note":%q}`, markup))
	b.openKey("profile")
	b.sees("#key .badge", "JSON")
	b.sees("#key .viewer", `"id": 9007199254740993`)
	b.photographBoth("document")
	b.click(".actions button", "Edit")
	b.fill("#dialog textarea", `{"id": 9007199254740995}`)
	b.accept("Save")
	b.sees("#key .viewer", "9007199254740995")
	equal(t, "the document", testkit.Must(t, c, "JSON.GET", "profile").Text(), `{"id":9007199254740995}`)

	// A document folds. What is unfolded is JSON, and all of it is text.
	testkit.Must(t, c, "JSON.SET", "nested", "$", fmt.Sprintf(`{"order":%s,%q:["]\"\\",{}],"v":[1,2.50]}`, order, markup))
	stored := testkit.Must(t, c, "JSON.GET", "nested").Text()
	compact := func(text string) string { return strings.Join(strings.Fields(text), "") }
	b.openKey("nested")
	equal(t, "the tree", compact(b.value("document.querySelector('.tree').innerText")), compact(stored))
	b.value("document.querySelectorAll('.tree .fold')[2].click()")
	b.sees(".tree", `"customer": {},`)
	b.photographBoth("folded")
	b.click(".viewer button", "Fold all")
	b.sees(".tree", `"order": {},`)
	b.click(".viewer button", "Unfold all")
	b.sees(".tree", "Ada Lovelace")
	equal(t, "the download", compact(b.download(".actions button", "nested.json")), compact(stored))

	// A large document is uploaded with a BOM, and drawn in part.
	b.click(".actions button", "Upload")
	b.chooseFile("\ufeff[" + strings.Repeat(order+",", 30_000) + "18446744073709551615]")
	b.accept("Upload")
	b.sees(".tree", "[\n  {\n    \"id\": 9007199254740993,\n")
	const last = "[...document.querySelectorAll('.tree .more')].at(-1)"
	b.await(last+".ariaLabel", "29,801 more")
	b.photographBoth("large-document")
	b.value(last + ".click()")
	b.await(last+".ariaLabel", "29,601 more")
	equal(t, "the large download", b.download(".actions button", "nested.json"), testkit.Must(t, c, "JSON.GET", "nested").Text())
}

func pageOfStreams(t *testing.T, b *browser, c *testkit.Conn) {
	fillStream(t, c)
	b.openKey("jobs")
	b.click(".formats button", "Consumer groups")
	b.sees(".of-groups", `mail\xff`+"\n\t2\t130\t70\t130-0")
	b.click(".of-groups button", "mail")
	b.sees(".of-consumers", markup)
	b.click(".groups .pager button", "Next")
	b.sees(".of-pending tbody tr", "101-0")
	b.click(".of-consumers button", "worker-2")
	b.sees(".of-pending tbody tr", "121-0")
	b.photographBoth("groups")
	b.click(".of-pending button", "121-0")
	b.sees("#dialog", "task 121")
	b.click("#dialog-cancel", "Close")
	testkit.Must(t, c, "XACK", "jobs", "mail\xff", "121-0")
	b.click(".actions button", "Reload")
	b.sees(".of-pending tbody tr", "122-0")
}

func pageOfFiles(t *testing.T, b *browser, c *testkit.Conn) {
	var everyByte []byte
	for i := range 256 {
		everyByte = append(everyByte, byte(i))
	}
	small, large := string(everyByte)+"\r\n", strings.Repeat(string(everyByte)+"!", 20_000)
	b.click("#new-key", "New")
	b.fill("#dialog textarea", "../logo")
	b.click("#dialog button", "Upload a file")
	b.chooseFile(small)
	b.photographBoth("upload")
	b.accept("Create")
	equal(t, "the small download", b.download(".actions button", "logo.bin"), small)
	b.click(".actions button", "Upload")
	b.chooseFile(strings.Repeat("x", 16<<20+1))
	b.refuses("Upload", "larger than 16 MiB")
	b.chooseFile(large)
	b.accept("Upload")
	equal(t, "the large upload", testkit.Must(t, c, "GET", "../logo").Text(), large)
	equal(t, "the large download", b.download(".actions button", "logo.bin"), large)

	testkit.Must(t, c, "HSET", "files", "z", "")
	b.openKey("files")
	b.click(".actions button", "Add field")
	b.fill("#dialog textarea", "photo")
	b.click("#dialog button", "Upload a file")
	b.chooseFile(large[:1<<20])
	b.accept("Add")
	b.click(".rows button", "View")
	equal(t, "the download of a field", b.download("#dialog button", "files-photo.bin"), large[:1<<20])
}

func pageOfDecoding(t *testing.T, b *browser, c *testkit.Conn) {
	zipped := func(content string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, _ = w.Write([]byte(content))
		_ = w.Close()
		return b.String()
	}
	testkit.Must(t, c, "MSET", "zipped", zipped(order), "bomb", zipped(strings.Repeat("0", 17<<20)), "large", "["+strings.Repeat(order+",", 5000)+`"`+"\u202e"+`"]`)
	testkit.Must(t, c, "HSET", "packed", "f", "\x81\xa1k\xd9\x20"+markup)
	b.openKey("zipped")
	b.sees("#key .content", "{\n  \"id\": 9007199254740993,\n")
	b.sees("#key .viewer", "gzip, then JSON")
	b.photographBoth("gzip")
	b.openKey("bomb")
	b.sees("#key .viewer", "larger than 16 MiB")
	b.openKey("large")
	b.sees("#key .content", "[\n  {\n    \"id\": 9007199254740993,\n")
	b.photograph("large-json")
	for _, from := range []string{"256 KiB", "512 KiB", "768 KiB", "1 MiB"} {
		b.click(".viewer .bar button", "Next")
		b.sees("#key .viewer .note", from+" to")
	}
	b.sees("#key .content", `"\u202e"`+"\n]")
	b.openKey("packed")
	b.click(".rows button", "View")
	b.sees("#dialog .content", `"k": "`+markup+`"`)
	b.photographBoth("messagepack")
}

func pageOfDeletion(t *testing.T, b *browser, c *testkit.Conn) {
	testkit.Must(t, c, "DEBUG", "POPULATE", "3000", "session")
	testkit.Must(t, c, "MSET", "keep", "v", "my-session:1", "v")
	b.fill("#pattern", "session")
	b.click("#delete-keys", "Delete")
	b.await("document.querySelector('#dialog input').value", "*session*")
	b.press("Enter")
	b.sees("#dialog-accept", "Delete 3,001 keys")
	b.fill("#dialog input", "session:*")
	b.sees("#dialog-accept", "Count") // the count was that of another pattern
	for range 2 {                     // Enter never deletes
		b.press("Enter")
		b.await("(e => !e.disabled && e.innerText)(document.getElementById('dialog-accept'))", "Delete 3,000 keys")
	}
	b.photographBoth("delete-by-pattern")
	testkit.Must(t, c, "SET", "session:new", "v")
	b.refuses("Delete", "3,001 keys match now")
	testkit.Expect(t, c, "(integer) 3003", "DBSIZE")

	b.accept("Delete")
	b.sees("#deletion", "Deleted 3,001 keys of session:* in db0.")
	b.sees("#found", "1 key,")
	testkit.Expect(t, c, "(integer) 2", "DBSIZE")

	// As many keys match, but not those that were listed.
	testkit.Must(t, c, "MSET", "job:old1", "v", "job:old2", "v")
	b.click("#delete-keys", "Delete")
	b.fill("#dialog input", "job:*")
	b.press("Enter")
	b.sees("#dialog-accept", "Delete 2 keys")
	testkit.Must(t, c, "RENAME", "job:old2", "job:live")
	b.refuses("Delete", "did not have before")
	b.sees("#dialog .content", "job:live")
	testkit.Expect(t, c, "(integer) 2", "DEL", "job:old1", "job:live")
	b.click("#dialog-cancel", "Cancel")

	// The progress outlasts a reload. Only a job with a RATE is slow enough to show that.
	testkit.Must(t, c, "DEBUG", "POPULATE", "3000", "slow")
	b.value(fmt.Sprintf("followDeletion(%q)", testkit.Must(t, c, "BULKDEL", "MATCH", "slow:*", "RATE", "1", "ASYNC").Text()))
	b.reload()
	b.sees("#deletion", " of slow:* in db0: ")
	b.photographBoth("deleting")
	b.click("#deletion-stop", "Stop")
	b.sees("#deletion", "stopped")
	equal(t, "keys are left", testkit.Must(t, c, "DBSIZE").Int > 2, true)
}

func pageOfActionUnderWay(t *testing.T, b *browser, c *testkit.Conn) {
	testkit.Must(t, c, "SET", "key", "v")
	testkit.Must(t, c, "DEBUG", "POPULATE", "3000", "old")
	b.openKey("key")
	b.click(".actions button", "Delete")
	testkit.Must(t, c, "CLIENT", "PAUSE", "60000", "WRITE")
	b.click("#dialog-accept", "Delete")
	b.sees("#dialog-state", "Under way")
	b.press("Escape", "Escape")
	equal(t, "open, and without Cancel", b.value("[document.getElementById('dialog').open, document.getElementById('dialog-cancel').disabled]"), "true,true")
	testkit.Must(t, c, "CLIENT", "UNPAUSE")
	b.await("document.getElementById('dialog').open", "false")
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "key")

	// Stop reaches a job whose ID has not arrived yet. The page gets the answer only when the test lets it.
	b.click("#delete-keys", "Delete")
	b.fill("#dialog input", "old:*")
	b.press("Enter")
	b.sees("#dialog-accept", "Delete 3,000 keys")
	slow := testkit.Must(t, c, "BULKDEL", "MATCH", "old:*", "RATE", "1", "ASYNC").Text()
	b.value(fmt.Sprintf(`(real => window.fetch = (url, request) => !request.body.includes('"delete"') ? real(url, request) :
		new Promise(resolve => { window.answer = () => resolve(Response.json({id: %q})); }))(fetch)`, slow))
	b.value("document.querySelector('#dialog [type=checkbox]').checked = true") // the job changes the keys that match
	b.click("#dialog-accept", "Delete")
	b.click("#dialog-cancel", "Stop")
	b.sees("#dialog-state", "Stopping")
	b.value("answer()")
	b.sees("#deletion", "stopped")
}
