package client

// WatcherName is the name of the connections by which the console and top look at a server. The server keeps
// WatcherCommands of such a connection out of its slow log.
const WatcherName = "hyperkv-watcher"

// WatcherCommands are what those connections send after their HELLO, named as in INFO commandstats.
var WatcherCommands = []string{"info", "latency|histogram", "sample|hot", "sample|keys", "sample|names", "slowlog|get", "client|list", "cluster|status", "crdt.status"}
