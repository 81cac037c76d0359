// Package loads is the table that "hyperkv bench --sweep" measures: a Load for each command that reads or writes data, on
// small and large values, and for the commands that clients and exporters send all day. It holds data only.
//
// Commands are templates of package bench. A request draws the number of one item of its Dataset: __key__ is then the
// item's key, __field__ its name, and __int__ its number. So one template serves collections of any size.
//
// Start with Load in load.go. mainpaths.go has the loads that vary the server and the pipeline, and the other files one
// family of commands each. A test fails for a command without a load.
package loads
