// Package jsonpath parses paths, and finds the values of a document that they select.
//
// A path is a list of segments. Each segment has selectors, which it applies to one value or, behind "..", to that value and
// all values inside it:
//
//	$.store..book[0, -1, 2:8:2, 'name', *, ?@.price < 10 && @.title =~ "^A"]
//
// The syntax is the union of RFC 9535 and Redis' dialect. A legacy path, such as ".a.b" or "a[0]", is the same without "$".
// Where the two disagree, Redis counts:
//
//   - A negative index before the first element selects the first element.
//   - A query in a comparison may select several values. The comparison holds if it holds for any of them.
//   - A query that selects nothing equals nothing, not even another such query.
//   - false is below true.
//
// A short path can ask for work without end, so a Search counts its steps, and stops at a limit.
//
// Start with Path in path.go, then read search.go. filter.go parses filters, and condition.go tests them.
package jsonpath
