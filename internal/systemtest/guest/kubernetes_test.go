package guest

import (
	"fmt"
	"strings"
	"testing"
)

const kubernetesPage = "docs/kubernetes.md"

func TestKubernetes(t *testing.T) {
	needGuest(t)
	m := boot(t, source.folder(t), base.folder(t)+"/stage", kubernetes.folder(t))
	story := func(name string, run func(*testing.T, *machine)) {
		m.story(name, `kubectl get pods,pvc -o wide; kubectl events | tail -n 40; kubectl logs --prefix --tail 60 -l app=hyperkv
			systemctl --failed; journalctl -n 30 -p info -u 'kube*' -u coredns`, func(t *testing.T) { run(t, m) })
	}
	story("start", startKubernetes)
	story("helm", installChart)
	story("update", updateRelease)
	story("delete", deletePods)
	story("scale", scaleToFiveAndBack)
	story("manifests", applyManifests)
}

// The image has the names that the guide uses. Only TestDocker runs the Dockerfile's first stage.
func startKubernetes(t *testing.T, m *machine) {
	m.sh(t, `cp -a /mnt/source hyperkv && cd hyperkv
		version=$(sed -n 's/^appVersion: *//p' deploy/helm/Chart.yaml | tr -d '"')
		docker build --quiet --build-context build=/mnt/stage -t hyperkv:$version -t registry.example/hyperkv:$version -t registry.example/hyperkv:NEW .
		tar -C /usr/bin -c busybox | docker import --change 'ENTRYPOINT ["/busybox", "sh", "-c", "trap exit TERM; /busybox sleep 1d & wait"]' - localhost/pause:local
		docker save hyperkv registry.example/hyperkv localhost/pause | ctr --namespace k8s.io images import -
		systemctl stop docker docker.socket
		iptables --policy FORWARD ACCEPT`)
	m.sh(t, "internal/systemtest/guest/start-kubernetes")
}

// connect follows the guide to the first SET.
func connect(t *testing.T, m *machine) {
	t.Helper()
	m.sh(t, manual(t, kubernetesPage, "kubectl port-forward")+"\nredis-cli get greeting | grep -x hello; kill $!")
}

// startServiceWriter starts a writer that goes through the Service, as a client in a pod would.
func startServiceWriter(t *testing.T, m *machine) *writer {
	t.Helper()
	return m.startWriter(t, m.sh(t, "kubectl get service hyperkv-service -o jsonpath='{.spec.clusterIP}:6379'"))
}

// awaitRollout waits until this number of pods is ready and up to date, and the cluster has that many nodes and is balanced.
func awaitRollout(t *testing.T, m *machine, pods int) {
	t.Helper()
	m.sh(t, "kubectl rollout status --timeout=10m statefulset/hyperkv; kubectl exec hyperkv-0 -- hyperkv cluster status --wait")
	m.expect(t, `kubectl exec hyperkv-0 -- hyperkv cli cluster info | grep cluster_known_nodes | tr -d '\r'`, fmt.Sprint("cluster_known_nodes:", pods))
	m.expect(t, `kubectl get pods -l app=hyperkv -o jsonpath='{..restartCount}' | xargs -n 1 | sort -u | xargs`, "0")
}

// line returns the line of a block that contains phrase.
func line(t *testing.T, block, phrase string) string {
	t.Helper()
	for text := range strings.Lines(block) {
		if strings.Contains(text, phrase) {
			return text
		}
	}
	t.Fatalf("no line has %q:\n%s", phrase, block)
	return ""
}

func installChart(t *testing.T, m *machine) {
	m.follow(t, kubernetesPage, "helm install")
	connect(t, m)
	m.sh(t, "helm test hyperkv")
}

func updateRelease(t *testing.T, m *machine) {
	w := startServiceWriter(t, m)
	m.sh(t, line(t, manual(t, kubernetesPage, "helm upgrade"), "helm upgrade"))
	awaitRollout(t, m, 3)
	m.expect(t, "kubectl get pods -l app=hyperkv -o jsonpath='{..spec.containers[*].image}' | xargs -n 1 | sort -u | xargs", "registry.example/hyperkv:NEW")
	w.stopWithoutFailures(t)
}

// One pod is deleted, and another loses its volume too.
func deletePods(t *testing.T, m *machine) {
	w := startServiceWriter(t, m)
	m.sh(t, "kubectl delete pod hyperkv-1")
	awaitRollout(t, m, 3)
	m.sh(t, "kubectl delete --wait=false pvc data-hyperkv-0; kubectl delete pod hyperkv-0")
	awaitRollout(t, m, 3)
	w.stopWithoutFailures(t)
}

func scaleToFiveAndBack(t *testing.T, m *machine) {
	w := startServiceWriter(t, m)
	m.sh(t, "kubectl scale statefulset/hyperkv --replicas 5")
	awaitRollout(t, m, 5)
	scaleIn := manual(t, kubernetesPage, "cluster drain")
	m.sh(t, strings.NewReplacer("hyperkv-3", "hyperkv-4", "--replicas 3", "--replicas 4").Replace(scaleIn))
	m.sh(t, scaleIn)
	awaitRollout(t, m, 3)
	w.stopWithoutFailures(t)
}

func applyManifests(t *testing.T, m *machine) {
	m.sh(t, "helm uninstall hyperkv; kubectl delete pvc --all; kubectl wait --for=delete --timeout=5m pod -l app=hyperkv")
	m.follow(t, kubernetesPage, "kubectl apply")
	connect(t, m)
	w := startServiceWriter(t, m)
	m.sh(t, line(t, manual(t, kubernetesPage, "kubectl set image"), "kubectl set image"))
	awaitRollout(t, m, 3)
	w.stopWithoutFailures(t)

	// All pods at once come back with new addresses.
	m.sh(t, "kubectl delete pods -l app=hyperkv")
	awaitRollout(t, m, 3)
	w.verify(t)
}
