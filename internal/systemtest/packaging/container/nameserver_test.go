//go:build linux

package container

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// A nameServer is the DNS of one network. It answers only for the names that were published last.
type nameServer struct {
	dir     string
	dnsmasq *testkit.Process
}

// startNameServer takes the lines that follow "nameserver" in the containers' resolv.conf.
func startNameServer(t testing.TB, w *network, resolverOptions string) nameServer {
	needTools(t, "dnsmasq")
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/hosts", nil, 0o644))
	must(t, os.WriteFile(dir+"/resolv.conf", []byte("nameserver "+w.gateway()+"\n"+resolverOptions), 0o644))
	dnsmasq := start(t, "dnsmasq", testkit.ProcessSpec{Program: "dnsmasq", Args: []string{"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
		"--local=/cluster.local/", "--local=//", "--bind-interfaces", "--except-interface=lo", "--listen-address=" + w.gateway(), "--addn-hosts=" + dir + "/hosts"}})
	testkit.Eventually(t, "dnsmasq", func() bool { return strings.Contains(dnsmasq.Log(), dir+"/hosts") })
	return nameServer{dir, dnsmasq}
}

// resolver makes a container use the name server.
func (n nameServer) resolver() mount { return mount{n.dir + "/resolv.conf", "/etc/resolv.conf", true} }

// publish takes lines in the format of /etc/hosts.
func (n nameServer) publish(hosts []byte) error {
	err := errors.Join(os.WriteFile(n.dir+"/next", hosts, 0o644), os.Rename(n.dir+"/next", n.dir+"/hosts"))
	_ = n.dnsmasq.Signal(syscall.SIGHUP) // fails only when dnsmasq is gone already
	return err
}
