//go:build linux

package container

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"hyperkv/internal/config"
	"hyperkv/internal/systemtest"
)

func TestChartTakesTheNamesOfRedis(t *testing.T) {
	settings := settingsOf(t, render(t, `{replicas: 2, config: {maxmemory: 1073741824, maxmemory-policy: allkeys-lru, appendfsync: always,
 appendonly: yes, save: "", Log-Format: text, replication-factor: 2, activedefrag: no, timeout: null}}`))
	delete(settings, "auth_password_file")
	delete(settings, "cluster_password_file")
	text, err := yaml.Marshal(settings)
	must(t, err)
	file := filepath.Join(t.TempDir(), "pod.yaml")
	must(t, os.WriteFile(file, text, 0o600))
	c, err := config.Load(config.Options{File: file})
	must(t, err)
	if c.MaxMemory != 1<<30 || c.EvictionPolicy != "allkeys-lru" || c.AOFFsyncPolicy != "always" || c.LogFormat != "text" || c.ReplicationFactor != 2 {
		t.Errorf("a pod starts with:\n%s", text)
	}

	for values, want := range map[string]string{
		"config: {requirepass: x}":                      "use auth.password",
		"config: {bind: 0.0.0.0}":                       "the chart sets this itself",
		"config: {dir: /x}":                             "the chart sets this itself",
		"config: {slaveof: a 1}":                        "set cluster to false",
		"config: {activedefrag: yes}":                   "config.activedefrag is not available",
		"config: {maxmemory: 1gb, max-memory: 2gb}":     "are the same setting",
		"config: {replication-factor: 5}":               "a cluster needs replication_factor (5) nodes",
		"auth: {clusterPassword: x, existingSecret: s}": "exclude each other",
	} {
		said, err := helm(t, values, "template", "hyperkv")
		if systemtest.Contains(t, said, want); err == nil {
			t.Errorf("%s is taken", values)
		}
	}
}

func TestChartRendersTheSameTwice(t *testing.T) {
	for _, values := range []string{"auth: {password: a}", "auth: {password: a, clusterPassword: b}", "auth: {existingSecret: mine}"} {
		if first, second := renderText(t, "hyperkv", values), renderText(t, "hyperkv", values); first != second {
			t.Errorf("%s gives other objects each time", values)
		}
	}
	passwords := func(values string) map[string]any { return at(render(t, values)["Secret/hyperkv-secret"], "data") }
	if a, b := passwords("auth: {password: a}"), passwords("auth: {password: b}"); a["cluster-password"] == b["cluster-password"] {
		t.Error("the password of nodes can be known without that of clients")
	}
	for _, blank := range []string{"auth: {password: null}", "{auth: null, tls: null, config: null}"} {
		if made := passwords(blank)["auth-password"].(string); len(made) != 44 {
			t.Errorf("%s gives the password %q", blank, made)
		}
	}
}

func TestChartAsADependency(t *testing.T) {
	needTools(t, "helm")
	parent := t.TempDir()
	shell(t, `mkdir "$1/charts"; cp -R "$2" "$1/charts/hyperkv"`, parent, chart)
	must(t, os.WriteFile(parent+"/Chart.yaml", []byte(`{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
 {name: hyperkv, version: "*", alias: cache, condition: cache.enabled}, {name: hyperkv, version: "*", alias: queue, condition: queue.enabled},
 {name: hyperkv, version: "*", alias: unused, condition: unused.enabled}]}`), 0o600))
	must(t, os.WriteFile(parent+"/values.yaml", []byte(`{global: {a: b}, unused: {enabled: false, fullnameOverride: unused},
 cache: {enabled: true, auth: {password: null}, config: {maxmemory-policy: allkeys-lfu}}, queue: {enabled: true, fullnameOverride: queue}}`), 0o600))
	cmd := exec.Command("helm", "template", "shop", parent)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	said, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	all := parseObjects(t, string(said))
	if all["StatefulSet/hyperkv-shop"] == nil || all["StatefulSet/queue"] == nil || all["StatefulSet/unused"] != nil {
		t.Errorf("the parent has the wrong StatefulSets:\n%s", said)
	}
	systemtest.Contains(t, at(all["ConfigMap/hyperkv-shop-config"], "data")["hyperkv.yaml"].(string), "eviction_policy: allkeys-lfu")
}
