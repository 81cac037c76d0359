// Package console is the page at / of the admin port, and what stands behind it.
//
// The page is the same for everybody and holds no data. It asks for that by POST:
//
//	/console/hello     whether it has to ask for a password
//	/console/login     user and password ──► a cookie and a token, of which all that follows needs both
//	/console/look      a watch.Picture
//	/console/run       a line for a watch.Prompt
//	/console/logout
//
// The console has no powers of its own. A session is two ordinary connections to the server, logged in as
// its user and with the browser's address, which never count as local ones. What is left to decide here is
// who gets a session, since the admin port may be in reach of people who cannot reach the data port:
// admit in guard.go says that, at the login and again with every request.
//
// Start with ServeHTTP in console.go. The page is page.html, page.css and page.js.
package console
