//go:build linux

package container

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"hyperkv/engine"
	"hyperkv/internal/systemtest"
)

func settingsOf(t testing.TB, all objects) (settings map[string]any) {
	must(t, yaml.Unmarshal([]byte(at(all["ConfigMap/hyperkv-config"], "data")["hyperkv.yaml"].(string)), &settings))
	return settings
}

func TestChartRendersTheManifests(t *testing.T) {
	plain, rendered := parseObjects(t, plainManifests(t)), render(t, "")
	// What takes Helm: making up passwords, replacing pods when the configuration changes, and "helm test".
	delete(rendered["Secret/hyperkv-secret"], "data")
	delete(at(rendered["StatefulSet/hyperkv"], "spec", "template", "metadata"), "annotations")
	delete(rendered, "Pod/hyperkv-test")
	for _, all := range []objects{plain, rendered} { // without its comments and its order
		at(all["ConfigMap/hyperkv-config"], "data")["hyperkv.yaml"] = settingsOf(t, all)
	}
	if diff := cmp.Diff(plain, rendered); diff != "" {
		t.Errorf("- deploy/k8s, + deploy/helm:\n%s", diff)
	}
	systemtest.Contains(t, plainManifests(t), "image: hyperkv:"+engine.Version+"\n")
	if said, err := helm(t, "", "lint", "--strict"); err != nil {
		t.Error(said)
	}
}

func TestChartReplacesPodsWhenTheConfigurationChanges(t *testing.T) {
	template := func(values string) any { return at(render(t, values)["StatefulSet/hyperkv"], "spec", "template") }
	if before := template(""); !cmp.Equal(before, template("replicas: 5")) || cmp.Equal(before, template("config: {max_memory: 1GiB}")) {
		t.Error("the template of the pods has to change with the configuration, and not with their number")
	}
}

func TestChartKeepsMetricsOffALoadBalancer(t *testing.T) {
	s := as[service](t, render(t, "service: {type: LoadBalancer}")["Service/hyperkv-service"]["spec"])
	if len(s.Ports) != 1 || s.Ports[0].Port != 6379 {
		t.Errorf("ports: %v", s.Ports)
	}
}

func TestChartRefusesWhatWouldNotWork(t *testing.T) {
	f := func(values, want string) {
		t.Helper()
		said, err := helm(t, values, "template", "hyperkv")
		if systemtest.Contains(t, said, want); err == nil {
			t.Errorf("%s is taken", values)
		}
	}
	f("replicas: 2", "a cluster needs replication_factor (3) nodes")
	f("config: {replication_factor: 5}", "a cluster needs replication_factor (5) nodes")
	f("cluster: false", "set replicas to 1")
	f("replicaCount: 5", "replicaCount")
	f("config: {port: 1}", "config.port: the chart sets this itself")
	f("config: {auth_password: x}", "config.auth_password: the chart sets this itself")
	f("podLabels: {app: other}", "podLabels.app: the chart sets this itself")
	f("auth: {password: x, existingSecret: mine}", "exclude each other")
	f("nameOverride: My_Cache", "nameOverride")
	f("image: {digest: latest}", "digest")
	f("serviceMonitor: {interval: 30}", "interval")
	f("networkPolicy: {clientsFrom: [{matchLabels: {app: web}}]}", "matchLabels")
	f("{volumePermissions: {enabled: true}, podSecurityContext: {runAsUser: null}}", "volumePermissions needs podSecurityContext.runAsUser")
}
