package config

import "errors"

const sentinelNeedsProxy = "sentinel_port needs cluster_proxy keys or all: clients of Sentinel do not follow MOVED"

func (c *Config) hasSentinelPort() bool { return c.Text("sentinel_port") != "0" }

// SentinelTLS reports whether sentinel_port speaks TLS.
func (c *Config) SentinelTLS() bool {
	plain, _ := c.Ports()
	return c.Text("sentinel_tls") == "yes" || c.Text("sentinel_tls") == "auto" && plain == 0
}

// CheckSentinel returns an error if sentinel_port is set, and other settings keep the server from serving clients of Sentinel.
func (c *Config) CheckSentinel() error {
	switch _, secure := c.Ports(); {
	case !c.hasSentinelPort():
	case !c.EnableClustering:
		return errors.New("sentinel_port needs enable_clustering: only a cluster elects a master")
	case c.Text("cluster_allow_cross_slot") != "yes":
		return errors.New("sentinel_port needs cluster_allow_cross_slot, so that one node is the master of all keys. That setting is fixed at bootstrap: " +
			"if the cluster exists without it, copy the data to a new cluster with hyperkv export and hyperkv import")
	case c.Text("cluster_proxy") == "no":
		return errors.New(sentinelNeedsProxy)
	case c.SentinelTLS() && secure == nil:
		return errors.New("sentinel_tls needs enable_tls or tls_port")
	case c.Text("sentinel_user") != "default" && c.Text("sentinel_password") == "":
		return errors.New("sentinel_user needs sentinel_password")
	}
	return nil
}

// oneWord refuses a name that would not be one word of a Sentinel event.
func oneWord(name string) error {
	for _, r := range name {
		if r <= ' ' || r == 0x7f {
			return plain("want a name without spaces or control characters")
		}
	}
	if name == "" {
		return plain("want a name, such as mymaster")
	}
	return nil
}
