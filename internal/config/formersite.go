package config

import "fmt"

// RefusalOfFormerSite returns the error for a start on a site's data_dir, and nil if site_id is set, if only to 0. Data that has lost
// its CRDT metadata counts as new writes when it becomes a site again.
func (c *Config) RefusalOfFormerSite() error {
	if c.Origin("site_id").Layer != LayerDefault {
		return nil
	}
	return Invalid(fmt.Errorf("data_dir %s is that of an active-active site, and site_id is not set: set site_id and site_peers as before. "+
		"To make the server standalone for good, set site_id to 0", c.DataDir))
}

// RefusalOfSiteCopy returns the error for a site that starts on a copy of a site's keys without their CRDT metadata, and nil if
// site_accept_copy allows that.
func (c *Config) RefusalOfSiteCopy() error {
	if c.Text("site_accept_copy") == "yes" {
		return nil
	}
	return Invalid(fmt.Errorf("data_dir %s has the data of a site without its CRDT metadata, as from a replica, an export or a start with site_id 0, and would replace "+
		"newer values at the other sites: start with an empty data_dir. If no other site has the data, set site_accept_copy for this start", c.DataDir))
}
