//go:build linux

package container

import (
	"crypto/tls"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestChartKeepsTheFollowerApart(t *testing.T) {
	const others = `networkPolicy: {enabled: true, clientsFrom: []}, sentinel: {enabled: true},
 config: {appendonly: no, site_id: 1, replication_factor: 3, databases: 4}`
	all := render(t, "{backup: {to: 's3://bucket/shop'}, "+others+"}")
	labels := at(all["StatefulSet/hyperkv-backup"], "spec", "template", "metadata", "labels")
	for name, selector := range map[string]any{
		"the Service":           all["Service/hyperkv-service"]["spec"].(map[string]any)["selector"],
		"the headless Service":  all["Service/hyperkv-headless"]["spec"].(map[string]any)["selector"],
		"the disruption budget": at(all["PodDisruptionBudget/hyperkv"], "spec", "selector", "matchLabels"),
	} {
		if (labelSelector{as[map[string]string](t, selector)}).matches(labels) {
			t.Error(name, "selects the follower")
		}
	}
	type policy struct {
		PodSelector labelSelector
		Ingress     []ingressRule
	}
	admits := func(p policy, from map[string]any, port int) bool {
		return slices.ContainsFunc(p.Ingress, func(r ingressRule) bool { return r.admits(namespace, from, port) })
	}
	if nodes := as[policy](t, all["NetworkPolicy/hyperkv"]["spec"]); !admits(nodes, labels, 6379) || admits(nodes, labels, 7000) {
		t.Errorf("the follower needs only the client port of the nodes: %+v", nodes)
	}
	if own := as[policy](t, all["NetworkPolicy/hyperkv-backup"]["spec"]); !own.PodSelector.matches(labels) || admits(own, nil, 6379) || !admits(own, nil, 8080) {
		t.Errorf("only the admin port of the follower may be open: %+v", own)
	}

	settings := at(all["ConfigMap/hyperkv-config"], "data")["follower.yaml"].(string)
	systemtest.Contains(t, settings, "databases: 4")
	for _, part := range []string{"cluster", "sentinel", "site_id", "replication_factor", "aof_enabled"} {
		if strings.Contains(settings, part) {
			t.Errorf("the follower has %s:\n%s", part, settings)
		}
	}
	if before := render(t, "{"+others+"}"); checksum(before) != checksum(all) || before["StatefulSet/hyperkv-backup"] != nil {
		t.Error("backup.to has to add the follower, and leave the nodes running")
	}
	if said, err := helm(t, "backup: {to: /backup}", "template", "hyperkv"); err == nil {
		t.Error("a folder of the pod is taken as an archive:", said)
	}
}

func checksum(all objects) any {
	return at(all["StatefulSet/hyperkv"], "spec", "template", "metadata", "annotations")["checksum/config"]
}

// serveBucket returns the endpoint of an S3 server that has "bucket".
func (k *kubernetes) serveBucket() string {
	buckets := s3mem.New()
	must(k.t, buckets.CreateBucket("bucket"))
	s3 := httptest.NewUnstartedServer(gofakes3.New(buckets).Server())
	must(k.t, s3.Listener.Close())
	var err error
	s3.Listener, err = net.Listen("tcp", k.network.gateway()+":0")
	must(k.t, err)
	s3.Start()
	k.t.Cleanup(s3.Close)
	return s3.URL
}

// The backup's container starts first, as it may, and the follower's pod outlives the one that it follows.
func TestFollowerPodBacksUpTheCluster(t *testing.T) {
	tell(t, func(t testing.TB, k *kubernetes) {
		authority := testkit.NewAuthority(t, "shop")
		certificate := authority.Sign("hyperkv-service")
		k.objects["Secret/certificate"] = secretOf(map[string]string{
			"tls.crt": systemtest.Read(t, certificate.CertFile), "tls.key": systemtest.Read(t, certificate.KeyFile), "ca.crt": systemtest.Read(t, authority.File),
		})
		k.objects["Secret/s3"] = secretOf(map[string]string{
			"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "test", "AWS_ENDPOINT_URL": k.serveBucket(),
		})
		k.apply(render(t, `{auth: {password: secret}, tls: {existingSecret: certificate},
 backup: {to: "s3://bucket/shop", existingSecret: s3, extraArgs: [--every, 1s]},
 config: {cluster_shards: 2, cluster_election_timeout: 2s, shutdown_delay: 0, repl_diskless_sync_delay: 0}}`))
		c := clients{k, "secret", &tls.Config{RootCAs: authority.Pool(), ServerName: "hyperkv-service"}}
		c.expect("OK", "SET", "first", "1")

		const name = "hyperkv-backup-0"
		template, address := as[statefulSet](t, k.objects["StatefulSet/hyperkv-backup"]["spec"]).Template, k.network.addHost(k.network.newAddress())
		backup := k.runContainer(name, address, template, template.Spec.Containers[1])
		testkit.Eventually(t, "a run without the server", func() bool { return backup.Log() != "" })
		follower := k.runContainer(name, address, template, template.Spec.Containers[0])
		awaitKeys := func(want string) {
			var said string
			testkit.Eventually(t, testkit.Last(func() string { return want + ": " + said }), func() bool {
				said, _ = backup.exec("hyperkv", "restore", "s3://bucket/shop", "/tmp/restored", "--force")
				said, _ = backup.exec("hyperkv", "export", "/tmp/restored", "--format", "jsonl")
				return strings.Contains(said, want)
			})
		}
		awaitKeys(`"first"`)
		k.replace("hyperkv-0")
		c.expect("OK", "SET", "second", "2")
		awaitKeys(`"second"`)
		if syncs := strings.Count(follower.Log(), "the primary's snapshot is loaded"); syncs != 1 {
			t.Errorf("the follower has loaded %d snapshots", syncs)
		}
		for _, ending := range []*container{follower, backup} {
			if ending.signal(syscall.SIGTERM); ending.exitCode(t, patience) != 0 {
				t.Errorf("%q ends with %v", ending.args, ending.State())
			}
		}
	})
}
