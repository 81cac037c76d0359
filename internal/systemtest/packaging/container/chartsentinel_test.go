//go:build linux

package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hyperkv/internal/config"
	"hyperkv/internal/systemtest"
)

func TestChartServesSentinelClients(t *testing.T) {
	all := render(t, "{sentinel: {enabled: true, masterName: shop}, networkPolicy: {enabled: true}, config: {cluster-allow-cross-slot: yes}}")
	for _, name := range []string{"Service/hyperkv-service", "Service/hyperkv-headless", "StatefulSet/hyperkv", "NetworkPolicy/hyperkv"} {
		if count := strings.Count(fmt.Sprint(all[name]), "ort:26379"); count != 1 {
			t.Errorf("%s has the Sentinel port %d times", name, count)
		}
	}
	settings := settingsOf(t, all)
	if settings["sentinel_password_file"] != settings["auth_password_file"] {
		t.Error("the Sentinel port does not ask for the client password")
	}
	for _, name := range []string{"auth", "cluster", "sentinel"} {
		delete(settings, name+"_password_file")
	}
	text, err := yaml.Marshal(settings)
	must(t, err)
	file := filepath.Join(t.TempDir(), "pod.yaml")
	must(t, os.WriteFile(file, text, 0o600))
	c, err := config.Load(config.Options{File: file})
	must(t, err)
	if must(t, c.CheckSentinel()); c.Text("sentinel_port") != "26379" || c.Text("sentinel_name") != "shop" {
		t.Errorf("a pod starts with:\n%s", text)
	}
	if _, asks := settingsOf(t, render(t, "sentinel: {enabled: true, usePassword: false}"))["sentinel_password_file"]; asks {
		t.Error("usePassword: false has no effect")
	}

	for values, want := range map[string]string{
		"{sentinel: {enabled: true}, cluster: false, replicas: 1}":            "sentinel.enabled needs a cluster",
		"{sentinel: {enabled: true}, config: {cluster_proxy: no}}":            "needs config.cluster_proxy keys or all",
		"{sentinel: {enabled: true}, config: {cluster_allow_cross_slot: no}}": "the chart sets this itself",
		"{sentinel: {enabled: true, masterName: a b}}":                        "masterName",
		"config: {sentinel_port: 26379}":                                      "use sentinel.enabled",
	} {
		said, err := helm(t, values, "template", "hyperkv")
		if systemtest.Contains(t, said, want); err == nil {
			t.Errorf("%s is taken", values)
		}
	}
}

func TestChartAllowsCrossSlot(t *testing.T) {
	for values, want := range map[string]bool{
		"crossSlot: true": true, "{crossSlot: true, sentinel: {enabled: true}}": true, "{crossSlot: true, config: {cluster-allow-cross-slot: yes}}": true,
		"crossSlot: false": false, "{crossSlot: true, cluster: false, replicas: 1}": false,
	} {
		if _, set := settingsOf(t, render(t, values))["cluster_allow_cross_slot"]; set != want {
			t.Errorf("%s: cluster_allow_cross_slot is set: %v", values, set)
		}
	}
}
