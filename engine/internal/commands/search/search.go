package search

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

const (
	familyName = "search"

	// A change of a definition takes all turns, which gives its effect one place in the logs of all shards. No script could undo it.
	defines = engine.Write | engine.NoScript
	queries = engine.Read | engine.Long
	// As in Redis, no category but @search grants a command that defines something.
	onlySearch = "-write -slow"

	perMatch = "O(N) with the number of documents that the most selective condition leaves"
)

var selected = engine.DatabaseSpec{Selected: true}

// Family is the table of the commands of search. Since names the version of Redis' search module.
var Family = engine.Family{Name: familyName, Module: "search", Attach: attach, Commands: slices.Concat([]engine.Command{{
	Name: "FT.CREATE", Arity: -3, Run: create, Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Makes an index of hashes or JSON documents.",
	Since:   "1.0.0", Complexity: "O(1). The existing keys are indexed in the background",
	Syntax: "index:string [ON data-type(HASH | JSON)] [PREFIX count prefix [prefix ...]] [FILTER filter] [LANGUAGE language] " +
		"[LANGUAGE_FIELD language-field] [SCORE score] [SCORE_FIELD score-field] [PAYLOAD_FIELD payload-field] " +
		"[STOPWORDS count [stopword [stopword ...]]] [SKIPINITIALSCAN] SCHEMA field [field ...]",
}, {
	Name: "FT.ALTER", Arity: -5, Run: alter, Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Adds fields to an index.",
	Since:   "1.0.0", Complexity: "O(1). The existing keys are indexed in the background",
	Syntax: "index:string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]",
}, {
	Name: "FT.DROPINDEX", Arity: -2, Run: dropIndex, Scope: engine.ScopeAll, Flags: defines | engine.Long | engine.Dangerous, Databases: selected,
	Shares: engine.Always, InCluster: dropIndexInCluster,
	Summary: "Drops an index, and with DD deletes its documents.",
	Since:   "2.0.0", Complexity: "O(1), or O(N) with the number of documents that are deleted", Syntax: "index:string [DD]",
}, {
	Name: "FT.DROP", Arity: -2, Run: drop, Scope: engine.ScopeAll, Flags: defines | engine.Long | engine.Dangerous, Databases: selected,
	Shares: engine.Always, InCluster: dropInCluster,
	Summary: "Drops an index, and deletes its documents unless they are to be kept.",
	Since:   "1.0.0", Complexity: "O(N) with the number of documents that are deleted", Syntax: "index:string [KEEPDOCS]",
	Deprecated: "2.0.0", Replacement: "`FT.DROPINDEX`",
}, {
	Name: "FT.ALIASADD", Arity: 3, Run: aliasAdd, Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Gives an index another name.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "alias index:string",
}, {
	Name: "FT.ALIASUPDATE", Arity: 3, Run: forgiving(aliasUpdate), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Gives an index another name, which any other index loses.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "alias index:string",
}, {
	Name: "FT.ALIASDEL", Arity: 2, Run: aliasDelete, Scope: engine.ScopeAll, Flags: defines, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "Removes an alias.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "alias",
}, {
	Name: "FT._LIST", Arity: 1, Session: list, Flags: engine.Read, Categories: "-read admin", Databases: selected,
	Summary: "Returns the names of the database's indexes.",
	Since:   "2.0.0", Complexity: "O(N) with the number of indexes",
}, {
	Name: "FT.INFO", Arity: 2, Start: reading(info).start, Run: reading(info).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(info).inCluster,
	Tips:      []string{"nondeterministic_output"},
	Summary:   "Returns the definition of an index, its size, and how far it is built.",
	Since:     "1.0.0", Complexity: "O(1)", Syntax: "index:string",
}, {
	Name: "FT.SEARCH", Arity: -3, Start: reading(search).start, Run: reading(search).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(search).inCluster,
	Summary:   "Returns the documents that match a query.",
	Since:     "1.0.0", Complexity: perMatch,
	Syntax: "index:string query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES] [WITHPAYLOADS] [WITHSORTKEYS] " +
		"[INKEYS count name [name ...]] [INFIELDS count field [field ...]] [RETURN count identifier [identifier ...]] " +
		"[SUMMARIZE] [HIGHLIGHT] [SLOP slop:integer] [INORDER] [LANGUAGE language] [SCORER scorer] " +
		"[SORTBY field [order(ASC | DESC)]] [LIMIT offset count] " + commonSyntax,
}, {
	Name: "FT.AGGREGATE", Arity: -3, Start: reading(aggregation).start, Run: reading(aggregation).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(aggregation).inCluster,
	Summary:   "Groups, computes, filters and sorts the documents that match a query.",
	Since:     "1.1.0", Complexity: perMatch,
	Syntax: "index:string query [VERBATIM] [ADDSCORES] [SCORER scorer] [step [step ...]] " +
		"[cursor(WITHCURSOR [COUNT count] [MAXIDLE milliseconds])] " + commonSyntax,
}, {
	Name: "FT.CURSOR", Arity: -2, Flags: engine.Read, Categories: familyName, Words: true, Databases: selected,
	Summary: "Reads the result of FT.AGGREGATE in pages.",
	Since:   "1.1.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "READ", Arity: -4, Start: startCursorRead, Session: cursorRead, InCluster: cursorInCluster, Flags: engine.Read | engine.NoScript, Databases: selected,
		Tips:    []string{"nondeterministic_output"},
		Summary: "Returns the next rows of a cursor.",
		Since:   "1.1.0", Complexity: "O(N) with the number of rows", Syntax: "index:string cursor-id:integer [COUNT count]",
	}, {
		Name: "DEL", Arity: 4, Session: cursorDelete, InCluster: cursorInCluster, Flags: engine.Read | engine.NoScript, Databases: selected,
		Summary: "Ends a cursor.",
		Since:   "1.1.0", Complexity: "O(1)", Syntax: "index:string cursor-id:integer",
	}},
}, {
	Name: "FT.CONFIG", Arity: -2, Flags: engine.Admin, Categories: familyName, Words: true,
	Summary: "Reads and changes the settings of search on this server.",
	Since:   "1.0.0", Complexity: "O(1)",
	Subcommands: []engine.Command{{
		Name: "GET", Arity: 3, Session: configGet, Flags: engine.Admin | engine.NoScript,
		Summary: "Returns the options whose names fit a pattern.",
		Since:   "1.0.0", Complexity: "O(1)", Syntax: "option",
	}, {
		Name: "SET", Arity: 4, Session: configSet, Flags: engine.Admin | engine.NoScript,
		Summary: "Sets TIMEOUT or DEFAULT_DIALECT.",
		Since:   "1.0.0", Complexity: "O(1)", Syntax: "option value",
	}},
}, {
	Name: "FT.TAGVALS", Arity: 3, Start: reading(tagValues).start, Run: reading(tagValues).inUnit, Scope: engine.ScopeAll, Flags: queries | engine.Dangerous, Databases: selected,
	InCluster: reading(tagValues).inCluster,
	Summary:   "Returns the different tags of a field.",
	Since:     "1.0.0", Complexity: "O(N) with the number of tags", Syntax: "index:string field",
}, {
	Name: "FT.EXPLAIN", Arity: -3, Start: reading(explain).start, Run: reading(explain).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(explain).inCluster,
	Summary:   "Returns how a query is understood.",
	Since:     "1.0.0", Complexity: "O(N) with the length of the query", Syntax: "index:string query " + commonSyntax,
}, {
	Name: "FT.EXPLAINCLI", Arity: -3, Start: reading(explainLines).start, Run: reading(explainLines).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(explainLines).inCluster,
	Summary:   "Returns how a query is understood, line by line.",
	Since:     "1.0.0", Complexity: "O(N) with the length of the query", Syntax: "index:string query " + commonSyntax,
}}, documentCommands, hybridCommands, profileCommands, synonymCommands, spellingCommands, repeatables)}

const commonSyntax = "[TIMEOUT milliseconds] [PARAMS count parameter(name value) [(name value) ...]] [DIALECT dialect:integer]"

// Clients compare some of these texts with Redis'.
const (
	errUnknownIndex resp.Error = "Unknown index name"
	// errNothingToDrop has a capital I, as in Redis Stack. Some libraries compare the whole text, and some look for it.
	errNothingToDrop resp.Error = "Unknown Index name"
	errIndexExists   resp.Error = "Index already exists"
	errNoPermission  resp.Error = "NOPERM User does not have the required permissions to query the index"
	errTimeout       resp.Error = "Timeout limit was reached"
	errShutdown      resp.Error = "ERR the server is shutting down"
	errIndexMemory   resp.Error = "OOM the index lacks documents for which there is no memory: delete keys, or raise max_memory or the quota"
	errQueryMemory   resp.Error = "OOM the query needs more memory than queries and cursors may have: narrow it, or load fewer fields"
)

// errNoSuchIndex has the words of Redis 8 and those of Redis Stack, since clients look for either.
func errNoSuchIndex(name string) error {
	return schema.Errorf("No such index %.128s: the selected database has no such index", name)
}
