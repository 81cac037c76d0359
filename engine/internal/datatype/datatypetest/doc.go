// Package datatypetest is the suite that takes every type of value through everything that happens to values. It has
// only tests, which run whole servers inside the test's process.
//
//	samples_test.go   for each type some values, commands that read them, and commands that change them
//	suite_test.go     the stories: restart, DUMP and RESTORE, undo, RENAME, compaction, demotion, slot moves, sites, export
//	golden_test.go    DUMP payloads and digests, which must stay as they are
//	toy_test.go       a type that no other file knows, to show that one declaration is enough
//
// In each story a sample must read as on a server where nothing has happened to it, and again after its changes. A
// new type adds its samples and nothing else; without any the suite fails.
//
// Start with samples in samples_test.go.
package datatypetest
