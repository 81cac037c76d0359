//go:build linux

package container

import (
	"crypto/tls"
	"fmt"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// tell runs a story.
func tell(t *testing.T, story func(t testing.TB, k *kubernetes)) {
	t.Parallel()
	theImage(t)
	needTools(t, "dnsmasq", "helm")
	story(t, newKubernetes(t))
}

// The defaults of the chart, which are the manifests. Each pod that is made anew has another address.
func TestClusterServesWhilePodsAreReplaced(t *testing.T) {
	tell(t, func(t testing.TB, k *kubernetes) {
		k.apply(render(t, ""))
		c := clients{k: k, password: string(k.secret("hyperkv-secret")["auth-password"])}
		c.expect("OK", "SET", "greeting", "hello")
		c.expect(`"hello"`, "GET", "greeting")
		if _, err := (clients{k: k, password: "guess"}).once("GET", "greeting"); err == nil {
			t.Error("any password will do")
		}
		systemtest.Contains(t, k.helmTest(), "3 nodes", "zone-of-hyperkv-2")
		nodes, _ := c.once("CLUSTER", "NODES")
		systemtest.Contains(t, nodes, k.pods["hyperkv-1"].address+":6379@7000,hyperkv-1.hyperkv-headless.shop.svc")

		stop := c.load(map[string]step{"counting": c.counting, "pooled": c.pooled()})
		k.replace("hyperkv-1")

		// An update with another setting. The first pod loses its volume too, and the next stops when it is ready.
		all := render(t, "config: {slowlog_max_len: 77}")
		delete(all, "Secret/hyperkv-secret") // which Helm would keep
		k.apply(all)
		k.delete("hyperkv-2")
		k.deleteClaim("hyperkv-2")
		k.create("hyperkv-2", k.network.newAddress())
		k.awaitReady()
		k.replace("hyperkv-1")
		k.replace("hyperkv-0")
		stop()
		c.expect("1) \"slowlog-max-len\"\n2) \"77\"", "CONFIG", "GET", "slowlog-max-len")

		// All are lost at once. Only the DNS knows where they are then, and one has the address that another had.
		addresses := []string{k.network.newAddress(), k.network.newAddress(), k.pods["hyperkv-0"].address}
		for ordinal := range addresses {
			k.lose(podName(ordinal))
		}
		for ordinal, address := range addresses {
			k.create(podName(ordinal), address)
		}
		k.awaitReady()
		c.expect(fmt.Sprint("(integer) ", 1+2*keysEach), "DBSIZE")
		c.expect(`"hello"`, "GET", "greeting")
	})
}

func secretOf(data map[string]string) map[string]any {
	encoded := map[string][]byte{}
	for key, text := range data {
		encoded[key] = []byte(text)
	}
	return map[string]any{"data": encoded}
}

// What docs/kubernetes.md says of secrets, TLS, storage backends, clients of Redis Cluster and scaling.
func TestClusterWithTLSGrowsAndShrinks(t *testing.T) {
	tell(t, func(t testing.TB, k *kubernetes) {
		authority := testkit.NewAuthority(t, "shop")
		certificate := authority.Sign("hyperkv-service")
		passwords := map[string]string{"auth-password": "for clients", "cluster-password": "for nodes"}
		k.objects["Secret/mine"] = secretOf(passwords)
		k.objects["Secret/certificate"] = secretOf(map[string]string{
			"tls.crt": systemtest.Read(t, certificate.CertFile), "tls.key": systemtest.Read(t, certificate.KeyFile), "ca.crt": systemtest.Read(t, authority.File),
		})
		scale := func(replicas int) {
			k.apply(render(t, fmt.Sprintf(`{replicas: %d, auth: {existingSecret: mine}, tls: {existingSecret: certificate},
 config: {storage_backend: lmdb, cluster_proxy: no, cluster_shards: 4, shutdown_delay: 3s}}`, replicas)))
		}
		scale(3)
		systemtest.Contains(t, k.helmTest(), "3 nodes")
		c := clients{k, passwords["auth-password"], &tls.Config{RootCAs: authority.Pool(), ServerName: "hyperkv-service"}}
		stop := c.load(map[string]step{"clustered": c.clustered()})

		scale(4)
		systemtest.Contains(t, k.exec("hyperkv-0", "hyperkv cluster status --wait --timeout 90s"), "ok: 4 nodes")
		k.exec("hyperkv-0", "hyperkv cluster drain hyperkv-3 --timeout 90s")
		scale(3)
		k.exec("hyperkv-0", "hyperkv cluster remove hyperkv-3 --timeout 90s")
		k.roll()
		stop()

		passwords["cluster-password"] = "another for nodes"
		k.objects["Secret/mine"] = secretOf(passwords)
		k.replace("hyperkv-0", "hyperkv-1", "hyperkv-2")
		systemtest.Contains(t, k.exec("hyperkv-0", "hyperkv cluster status --wait --timeout 90s"), "ok: 3 nodes")
		systemtest.Contains(t, k.exec("hyperkv-0", "hyperkv backup /data /tmp/backup"), fmt.Sprint(keysEach, " keys"))
	})
}

func TestSingleServerKeepsItsDataAndTakesANewPassword(t *testing.T) {
	tell(t, func(t testing.TB, k *kubernetes) {
		const values = "{cluster: false, replicas: 1, config: {shutdown_delay: 0}, auth: {password: %s}}"
		k.apply(render(t, fmt.Sprintf(values, "old")))
		clients{k: k, password: "old"}.expect("OK", "MSET", "a", "1", "b", "2") // of two slots
		k.apply(render(t, fmt.Sprintf(values, "new")))
		k.roll()
		clients{k: k, password: "new"}.expect(`"2"`, "GET", "b")
		systemtest.Contains(t, k.helmTest(), "PONG")
	})
}
