package released

import "hyperkv/internal/testkit"

// commits are the releases, the newest first. When LastReleaseCommit moves on, add its old value here.
var commits = []string{testkit.LastReleaseCommit, testkit.CommitWithoutSketches, testkit.CommitWithoutJSON}

// A correction replaces a passage of a release's transcript or test, whose other assertions then still run.
type correction struct{ file, was, is string }

const (
	sketchCategories = `25) "bloom"
26) "cuckoo"
27) "cms"
28) "topk"
29) "tdigest"
`
	sketchModule = `3) 1) "name"
   2) "bf"
   3) "ver"
   4) (integer) 80000
   5) "path"
   6) ""
   7) "args"
   8) (empty array)
`
)

// WATCH missed the changes of consumer groups, and so a transaction could drop a pending entry.
var watchSeesGroups = correction{"engine/streams/testdata/block.txt", "OK\nOK\nQUEUED\n1) (integer) 2\n", "OK\nOK\nQUEUED\n(nil)\n"}

// corrections are listed by commit.
var corrections = map[string][]correction{
	"0c7ac765": {
		watchSeesGroups,
		// A part of a chunk cannot be told from a chunk that has lost bytes.
		{"engine/internal/sketch/testdata/bloom.txt", "BF.LOADCHUNK grows 5 ab\n", "BF.LOADCHUNK grows 9 abcdefgh\n"},
		{"engine/internal/sketch/testdata/bloom.txt", `"U\x03ab\x0e\xc4@}"`, `"abcdefgh"`},
	},
	"8aeb63b": {
		watchSeesGroups,
		// The refusal broke programs of 0.4.0, which took the items of a bytearray.
		{"python/tests/test_commands.py", `(TypeError, "list or a set", (bytearray(b"ab"), None, "orset")),`, ""},
		// Chinese is no unknown language any more.
		{"engine/internal/search/testdata/definitions.txt", "LANGUAGE chinese", "LANGUAGE klingon"},
		{"engine/internal/search/testdata/definitions.txt", "`chinese`", "`klingon`"},
		// These replies list what the server has, and would be wrong without filters and sketches.
		{"engine/server/testdata/acl.txt", "24) \"search\"\n", "24) \"search\"\n" + sketchCategories},
		{"engine/internal/json/testdata/documents.txt", "   8) (empty array)\nOK\n", "   8) (empty array)\n" + sketchModule + "OK\n"},
	},
	"55302a5": {
		watchSeesGroups,
		// These replies list what the server has, and would be wrong without JSON, search and sketches.
		{"engine/server/testdata/acl.txt", "22) \"scripting\"\n", "22) \"scripting\"\n23) \"json\"\n24) \"search\"\n" + sketchCategories},
		{"engine/server/testdata/scripting.txt", "MODULE LIST\n----\n(empty array)", "MODULE LIST\n----\n...\n~~.*\"ReJSON\"\n..."},
		{"python/tests/test_commands.py", `"orset" or "counter"`, `"orset", "counter" or "json"`},
		// One value was refused as an orset, and is now its one member.
		{"python/tests/test_commands.py", `(TypeError, "list or a set", ("abc", None, "orset")),`, ""},
		// No difference: on a busy machine, other commands pass the lower threshold too.
		{"engine/server/testdata/latency.txt", "threshold 100\nDEBUG SLEEP 0.5", "threshold 490\nDEBUG SLEEP 0.5"},
	},
}

const noTypeError = "TypeError not raised"

// pythonFailures are the Python tests that fail, by commit, file and name. Each failure of a test must match its expression.
var pythonFailures = map[string]map[string]map[string]string{
	// 0.6.0 only warned of a backend that does not roll back.
	"0c7ac765": {
		"test_storage_mistakes.py": {
			"test_a_harmless_mistake_still_serves": "does not roll back",
			"test_transactions_of_a_real_store":    "does not roll back",
		},
	},
	// 0.5.0 refused these writes on a suspicion, and with them correct programs that a write cannot tell apart,
	// which the comments name. The writes now warn.
	"8aeb63b": {
		"test_crdt_identity.py": {
			// A change keeps a cache.
			"test_a_local_sequence_number_is_refused":           noTypeError,
			"test_a_sequence_number_goes_on_under_a_new_id":     noTypeError,
			"test_local_state_that_cannot_be_stored_is_refused": noTypeError + "|holds a 'ResetByMerge'|True is not false",
			// Sites count under one name, but never at the same time.
			"test_an_own_count_that_is_kept_apart_stays_with_its_site": noTypeError,
			"test_one_id_for_both_sites_is_refused":                    noTypeError,
			"test_the_id_of_another_site_is_refused":                   noTypeError,
		},
		"test_crdt_state.py": {
			"test_a_class_attribute_in_place_of_state": noTypeError, // a table of rules
			"test_a_set_in_a_text_has_no_order":        noTypeError, // from_dict normalizes
			"test_to_dict_and_from_dict_of_the_user":   noTypeError, // from_dict cuts a top three
			"test_changes_of_a_builtin_base":           noTypeError, // a change returns a child that it has removed
			"test_subclasses_of_shipped_types":         noTypeError, // a flag for unsaved changes
		},
	},
}
