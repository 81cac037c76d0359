package peer

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"strconv"
)

// A ClientPortError says that the other end has answered the greeting with an error of RESP, as a port for clients does.
type ClientPortError struct {
	// ClusterPort is the one that the server has named in its answer, 0 if it has named none.
	ClusterPort int
}

func (e ClientPortError) Error() string {
	const mistake = "the other end is no node of a HyperKV cluster: check the port: this one is for clients, and cluster_join takes the cluster_port"
	if e.ClusterPort == 0 {
		return mistake + " of a server with enable_clustering, which is its port + 10000 unless it is set"
	}
	return fmt.Sprintf("%s, which is %d on that node", mistake, e.ClusterPort)
}

var namedClusterPort = regexp.MustCompile(`cluster_port is (\d{1,5})\r\n`)

// readClientPortError reads the rest of such an answer.
func readClientPortError(r io.Reader) (e ClientPortError) {
	line, _ := bufio.NewReader(io.LimitReader(r, noteBytesMax)).ReadString('\n') // without the line, the error names no port
	if m := namedClusterPort.FindStringSubmatch(line); m != nil {
		e.ClusterPort, _ = strconv.Atoi(m[1]) // digits
	}
	return e
}
