// Package autoindex finds the search index that fits a set of records.
//
// A Profile sees every value of every record, and so knows which field types all values of a column allow. One value of the
// wrong form would keep its whole document out of the index. A column that no type fits is therefore left out, with a note.
//
// Start with Profile in profile.go, then read column.go, which chooses a type. index.go has the result.
package autoindex
