// Package console is the page at / of the admin port, and the requests that the page sends.
//
// The page is the same for everybody and holds no data. The page asks for data by POST:
//
//	/console/hello     whether the page has to ask for a password
//	/console/login     user and password ──► a cookie and a token; every later request needs both
//	/console/look …    the table of actions in console.go
//	/console/logout
//
// The console has no permissions of its own. A session runs commands on ordinary connections, logged in as its user and
// with the browser's address, which never count as local connections. Other nodes of a cluster are reached as a forwarded
// command is, for the same user. What no command answers, such as the origin of a setting, comes from the Server, after the
// permission checks in reports.go.
//
// The admin port may be reachable for people who cannot reach the data port. So admit in guard.go decides who gets a
// session, at the login and again with every request.
//
// A request names its target as the page shows it: the database, the state of the prompt, the version of a key. The server
// keeps no such choice for the page, because a reload, a restart or another tab would part the two.
//
// Start with ServeHTTP in console.go. The key browser is package browse, and the page is in the folder web.
package console
