package config

import (
	"net"
	"strconv"
	"strings"
)

// sitePeers are other sites with their addresses: "2=b:7100 3=c1:7100 c2:7100". An address without a number is
// another one of the site before it.
type sitePeers struct{}

func (sitePeers) describe() string { return "sites, each as number=host:port" }

func (sitePeers) parse(in input) (value, error) {
	in.strict = false
	var list []string
	site := uint64(0)
	for _, word := range in.words() {
		number, address, numbered := strings.Cut(word, "=")
		if numbered {
			site, _ = strconv.ParseUint(number, 10, 16)
		} else {
			address = word
		}
		if site < 1 || site > 255 {
			return value{}, plain("want a site's number from 1 to 255, as in 2=host:7100, in %q", word)
		}
		host, port, _ := net.SplitHostPort(address)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			return value{}, plain("want a host and its site_port, as in 2=host:7100, in %q", word)
		}
		host, err := tidyHost(host)
		if err != nil {
			return value{}, err
		}
		list = append(list, strconv.FormatUint(site, 10)+"="+net.JoinHostPort(host, port))
	}
	return value{text: strings.Join(list, " ")}, nil
}

// OtherSites is how many sites site_peers names beside the server's own.
func (c *Config) OtherSites() int {
	own, _ := strconv.Atoi(c.Text("site_id")) // its syntax has been checked
	return OtherSites(own, c.Text("site_peers"))
}

// OtherSites is how many sites a value of site_peers names beside a server's own.
func OtherSites(own int, sitePeers string) int {
	peers := SitePeers(sitePeers)
	delete(peers, own)
	return len(peers)
}

// SitePeers are the addresses of each site in the value of site_peers.
func SitePeers(value string) map[int][]string {
	peers := map[int][]string{}
	for _, word := range strings.Fields(value) {
		number, address, _ := strings.Cut(word, "=")
		site, _ := strconv.Atoi(number)
		peers[site] = append(peers[site], address)
	}
	return peers
}
