//go:build linux

package container

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

var operatorCRD = flag.String("servicemonitor-crd", "", "a file with the Prometheus Operator's CRD of ServiceMonitor, to validate the chart's against")

// plainCRD lets the API server store ServiceMonitors. It checks their metadata, and nothing of their spec.
const plainCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

func (a apiServer) defineServiceMonitors() {
	a.t.Helper()
	definition := plainCRD
	if *operatorCRD != "" {
		definition = systemtest.Read(a.t, *operatorCRD)
	}
	a.must(definition, "create", "-f", "-")
	testkit.Eventually(a.t, "the API of ServiceMonitors", func() bool {
		_, err := a.run("", "kubectl", "get", "servicemonitors")
		return err == nil
	})
}

// releasedChart unpacks the chart of the last release, and returns its folder.
func releasedChart(t testing.TB) string {
	needTools(t, "git")
	dir := t.TempDir()
	archive, err := exec.Command("git", "-C", repository, "archive", testkit.LastReleaseCommit, "deploy/helm").Output()
	if err != nil {
		testkit.Lacking(t, "the test needs a clone with commit", testkit.LastReleaseCommit, err)
	}
	must(t, os.WriteFile(dir+"/chart.tar", archive, 0o600))
	shell(t, `tar -xf "$1/chart.tar" -C "$1"`, dir)
	return filepath.Join(dir, "deploy/helm")
}

// testUpgrades installs the released chart and upgrades it to this one, in a namespace that enforces "restricted".
func (a apiServer) testUpgrades(t *testing.T) {
	a.t = t
	released := releasedChart(t)
	helm := func(words ...string) {
		t.Helper()
		if said, err := a.run("", append([]string{"helm", "--namespace", namespace}, words...)...); err != nil || strings.Contains(said, "PodSecurity") {
			t.Fatalf("helm %q: %v\n%s", words, err, said)
		}
	}
	// state changes when pods would be replaced, or a password differs.
	state := func() string {
		return a.must("", "get", "statefulset/hyperkv-old", "secret/hyperkv-old-secret", "-o", "jsonpath={.items[0].spec} {.items[1].data}")
	}
	helm("install", "old", released, "--set", "replicas=5,config.max_memory=50%,image.tag=pinned") // the default tag is the version
	before := state()
	systemtest.Contains(t, before, `"replicas":5`, "auth-password")
	upgradeChangesNothing := func(flag string) {
		t.Helper()
		if helm("upgrade", "old", chart, flag); state() != before {
			t.Errorf("an upgrade with %s changes\n%s\nto\n%s", flag, before, state())
		}
	}
	// With --reuse-values, the defaults of the new chart are missing.
	upgradeChangesNothing("--reuse-values")
	helm("upgrade", "old", chart, "--reuse-values", "--set", "serviceAccount.create=true,serviceMonitor.enabled=true,networkPolicy.enabled=true")
	systemtest.Contains(t, a.must("", "get", "serviceaccount/hyperkv-old", "servicemonitor/hyperkv-old", "networkpolicy/hyperkv-old", "-o", "yaml"), "port: 8080")
	helm("rollback", "old", "1")
	upgradeChangesNothing("--reset-then-reuse-values")
}

// testVolumePermissions checks what values.yaml says of the Pod Security Standards.
func (a apiServer) testVolumePermissions(t *testing.T) {
	a.t = t
	text := renderText(t, "owned", "volumePermissions: {enabled: true}")
	said, _ := a.check(text)
	systemtest.Contains(t, said, `violates PodSecurity "restricted`)
	enforce := func(level string) {
		a.must("", "label", "--overwrite", "namespace", namespace, "pod-security.kubernetes.io/enforce="+level, "pod-security.kubernetes.io/warn="+level)
	}
	enforce("baseline")
	testkit.Eventually(t, `the pods to pass as "baseline"`, func() bool { _, err := a.check(text); return err == nil })
}
