//go:build linux

package container

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// optionalObjects turns on every object that the chart leaves out by default.
const optionalObjects = "serviceAccount: {create: true}\nserviceMonitor: {enabled: true}\nnetworkPolicy: {enabled: true}\n"

// podSpecs returns the specs of the server's pods and of the pod of "helm test".
func podSpecs(all objects) []map[string]any {
	return []map[string]any{at(all["StatefulSet/hyperkv"], "spec", "template", "spec"), at(all["Pod/hyperkv-test"], "spec")}
}

func TestChartNamesItsObjects(t *testing.T) {
	f := func(release, values, name, application string) {
		t.Helper()
		all := parseObjects(t, renderText(t, release, optionalObjects+values))
		want := strings.Fields(strings.ReplaceAll(`ConfigMap/@-config NetworkPolicy/@ Pod/@-test PodDisruptionBudget/@ Secret/@-secret
			Service/@-headless Service/@-service ServiceAccount/@ ServiceMonitor/@ StatefulSet/@`, "@", name))
		if got := slices.Sorted(maps.Keys(all)); !slices.Equal(got, want) {
			t.Fatalf("%s with %q has %q", release, values, got)
		}
		if got := at(all["StatefulSet/"+name], "metadata", "labels")["app.kubernetes.io/name"]; got != application {
			t.Errorf("%s with %q is labelled %q", release, values, got)
		}
		systemtest.Contains(t, at(all["ConfigMap/"+name+"-config"], "data")["hyperkv.yaml"].(string), "cluster_join: "+name+"-headless\n")
	}
	f("shop", "", "hyperkv-shop", "hyperkv")
	f("shop", "nameOverride: cache", "cache-shop", "cache")
	f("cache-eu", "nameOverride: cache", "cache-eu", "cache")
	f("shop", "nameOverride: cache\nfullnameOverride: queue", "queue", "cache")
}

func TestChartPinsTheImageByDigest(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0f", 32)
	for _, spec := range podSpecs(render(t, "image: {repository: registry.example/kv, tag: ignored, digest: '"+digest+"'}")) {
		if got := as[[]struct{ Image string }](t, spec["containers"])[0].Image; got != "registry.example/kv@"+digest {
			t.Error("the image is", got)
		}
	}
}

func TestChartChoosesTheServiceAccount(t *testing.T) {
	f := func(values, name string, created, token bool) {
		t.Helper()
		all := render(t, "serviceAccount: "+values)
		for _, spec := range podSpecs(all) {
			if got, _ := spec["serviceAccountName"].(string); got != name || spec["automountServiceAccountToken"] != token {
				t.Errorf("%s: a pod runs as %q, token %v", values, got, spec["automountServiceAccountToken"])
			}
		}
		if (all["ServiceAccount/"+name] != nil) != created {
			t.Errorf("%s: objects %q", values, slices.Sorted(maps.Keys(all)))
		}
	}
	f("{}", "", false, false)
	f("{create: true}", "hyperkv", true, false)
	f("{create: true, name: backup, automountToken: true}", "backup", true, true)
	f("{name: mine}", "mine", false, false)
}

type labelSelector struct{ MatchLabels map[string]string }

func (s labelSelector) matches(labels map[string]any) bool {
	for name, value := range s.MatchLabels {
		if labels[name] != value {
			return false
		}
	}
	return true
}

func TestChartHasEachPodScrapedOnce(t *testing.T) {
	for _, kind := range []string{"ClusterIP", "LoadBalancer"} {
		all := render(t, "{fullnameOverride: queue, serviceMonitor: {enabled: true}, service: {type: "+kind+"}}")
		monitor := as[struct {
			Selector  labelSelector
			Endpoints []struct {
				Port        string
				Relabelings []struct{ TargetLabel, Replacement string }
			}
		}](t, all["ServiceMonitor/queue"]["spec"])
		var scraped []string
		for name, o := range all {
			if !strings.HasPrefix(name, "Service/") || !monitor.Selector.matches(at(o, "metadata", "labels")) {
				continue
			}
			for _, port := range as[service](t, o["spec"]).Ports {
				if port.Name == monitor.Endpoints[0].Port {
					scraped = append(scraped, fmt.Sprint(name, ":", port.Port))
				}
			}
		}
		if !slices.Equal(scraped, []string{"Service/queue-headless:8080"}) {
			t.Errorf("%s: Prometheus scrapes %q", kind, scraped)
		}
		// The alert HyperKVDown watches only jobs with "hyperkv" in their name.
		if job := monitor.Endpoints[0].Relabelings[0]; job.TargetLabel != "job" || job.Replacement != namespace+"/hyperkv-queue" {
			t.Errorf("the first relabeling is %+v", job)
		}
	}
}

// An ingressRule is one of a NetworkPolicy.
type ingressRule struct {
	From  []policyPeer
	Ports []struct{ Port int }
}

type policyPeer struct{ PodSelector, NamespaceSelector *labelSelector }

// admits follows Kubernetes: an empty list admits all, and a peer without namespaceSelector means the policy's namespace.
func (r ingressRule) admits(from string, labels map[string]any, port int) bool {
	return (len(r.Ports) == 0 || slices.Contains(r.Ports, struct{ Port int }{port})) &&
		(len(r.From) == 0 || slices.ContainsFunc(r.From, func(peer policyPeer) bool {
			inNamespace := from == namespace
			if peer.NamespaceSelector != nil {
				inNamespace = peer.NamespaceSelector.matches(map[string]any{"kubernetes.io/metadata.name": from})
			}
			return inNamespace && (peer.PodSelector == nil || peer.PodSelector.matches(labels))
		}))
}

func TestChartLimitsWhoConnects(t *testing.T) {
	// f takes the ports that a pod of the same namespace, and one of the namespace "monitoring", can reach.
	f := func(values, neighbour, prometheus string) {
		t.Helper()
		all := render(t, "networkPolicy: {enabled: true, "+values+"}")
		policy := as[struct {
			PodSelector labelSelector
			Ingress     []ingressRule
		}](t, all["NetworkPolicy/hyperkv"]["spec"])
		reaches := func(who, from string, labels map[string]any, want string) {
			t.Helper()
			open := slices.DeleteFunc([]int{6379, 7000, 8080}, func(port int) bool {
				return !slices.ContainsFunc(policy.Ingress, func(r ingressRule) bool { return r.admits(from, labels, port) })
			})
			if !strings.HasPrefix(fmt.Sprint(open), want) {
				t.Errorf("%s: %s reaches %v, want %s", values, who, open, want)
			}
		}
		node := at(all["StatefulSet/hyperkv"], "spec", "template", "metadata", "labels")
		if !policy.PodSelector.matches(node) {
			t.Error("the policy does not apply to the pods")
		}
		reaches("a node", namespace, node, "[6379 7000 8080]")
		reaches("helm test", namespace, at(all["Pod/hyperkv-test"], "metadata", "labels"), "[6379") // and what its neighbours reach
		reaches("a node of another namespace", "other", node, "[]")
		reaches("a neighbour", namespace, nil, neighbour)
		reaches("Prometheus", "monitoring", nil, prometheus)
	}
	const monitoring = "[{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]"
	f("", "[6379 8080]", "[]")
	f("clientsFrom: [], adminFrom: []", "[]", "[]")
	f("adminFrom: "+monitoring, "[6379]", "[8080]")
	f("clientsFrom: [{podSelector: {matchLabels: {app: web}}}], extraIngress: [{from: "+monitoring+"}]", "[8080]", "[6379 7000 8080]")
}

// The volume is one that ignores fsGroup and holds the data of another user. This machine's chown stands in for the
// one in the init container's image, with the same user and capabilities.
func TestChartMakesAVolumeWritable(t *testing.T) {
	t.Parallel()
	theImage(t)
	pod := as[struct {
		SecurityContext struct{ RunAsUser, RunAsGroup int }
		InitContainers  []struct {
			Name            string
			Command         []string
			VolumeMounts    []struct{ Name, MountPath string }
			SecurityContext struct {
				RunAsUser    int
				Capabilities struct{ Add []string }
			}
		}
	}](t, podSpecs(render(t, `{volumePermissions: {enabled: true}, extraInitContainers: [{name: mine}],
 podSecurityContext: {runAsUser: 1000650000, runAsGroup: 3000, fsGroup: 3000}}`))[0])
	if len(pod.InitContainers) != 2 || pod.InitContainers[1].Name != "mine" || pod.InitContainers[0].VolumeMounts[0].Name != "data" {
		t.Fatalf("init containers: %+v", pod.InitContainers)
	}
	volume, outside := t.TempDir(), filepath.Join(t.TempDir(), "outside")
	shell(t, `chown 999:999 "$1"; chmod 700 "$1"; touch "$2"; ln -s "$2" "$1/link"`, volume, outside)
	spec := containerSpec{user: "999:999", env: []string{"HYPERKV_PROTECTED_MODE=no"}, mounts: []mount{{from: volume, to: "/data"}}}
	c, conn := dockerRun(t, spec)
	testkit.Expect(t, conn, "OK", "SET", "greeting", "hello")
	dockerStop(t, c)
	shell(t, `chmod -R go= "$1"`, volume)

	spec.user, spec.address = fmt.Sprint(pod.SecurityContext.RunAsUser, ":", pod.SecurityContext.RunAsGroup), c.address
	if code := theImage(t).start(t, spec).exitCode(t, patience); code == 0 {
		t.Fatal("the pod's user can use the volume without the init container")
	}

	step := pod.InitContainers[0]
	command := slices.Clone(step.Command)
	command[slices.Index(command, step.VolumeMounts[0].MountPath)] = volume
	capabilities := "-all,+" + strings.ToLower(strings.Join(step.SecurityContext.Capabilities.Add, ",+"))
	shell(t, `setpriv --no-new-privs --inh-caps=-all "$@"`,
		append([]string{"--reuid", fmt.Sprint(step.SecurityContext.RunAsUser), "--bounding-set=" + capabilities}, command...)...)
	shell(t, `[ "$(stat -c %u "$1")" = 0 ]`, outside) // the link was not followed
	must(t, os.Remove(volume+"/link"))
	_, conn = dockerRun(t, spec)
	testkit.Expect(t, conn, `"hello"`, "GET", "greeting")
}
