package streams

// ParseID reads the ID of an entry.
var ParseID = parseID
