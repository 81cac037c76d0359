package comparison

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os/exec"
	"strings"

	"hyperkv/bench/internal/generator"
)

// EtcdOnPath finds etcd; empty when this machine has none.
func EtcdOnPath() string {
	path, err := exec.LookPath("etcd")
	if err != nil {
		return ""
	}
	return path
}

// startEtcd starts three members with their default settings. The load goes to their leader, which saves
// them a hop.
func (c *cluster) startEtcd(ctx context.Context, s Server) (version string, err error) {
	if err := c.prepare(s, clusterNodes); err != nil {
		return "", err
	}
	c.generate, c.target = generator.RunPuts, generator.Target{}
	var members []string
	for _, n := range c.nodes {
		members = append(members, n.name+"=http://"+loopback(n.peerPort))
	}
	for _, n := range c.nodes {
		clients, peers := "http://"+loopback(n.port), "http://"+loopback(n.peerPort)
		n.args = []string{"--name", n.name, "--data-dir", n.dir, "--initial-cluster", strings.Join(members, ","),
			"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
			"--logger", "zap", "--log-level", "error"} // or it spends its time on a warning for each slow request
		if err := n.spawn(n.args, oneProcessor); err != nil {
			return "", err
		}
	}
	err = c.await(ctx, func(n *clusterNode) error {
		metrics, err := n.etcdMetrics(ctx)
		if err != nil {
			return err
		}
		if strings.Contains(metrics, "\netcd_server_is_leader 1\n") {
			c.target = n.target
			_, rest, _ := strings.Cut(metrics, `etcd_server_version{server_version="`)
			version, _, _ = strings.Cut(rest, `"`)
		}
		if n == c.nodes[clusterNodes-1] && c.target.Address == "" {
			return errors.New("no member leads")
		}
		return nil
	})
	return version, err
}

// etcdMetrics are served once the member has joined the others.
func (n *clusterNode) etcdMetrics(ctx context.Context) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.target.Address+"/metrics", nil)
	if err != nil {
		return "", err
	}
	request.Close = true
	response, err := (&http.Client{Timeout: generator.DialTimeout}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, generator.ReplyBytesMax))
	return string(text), err
}
