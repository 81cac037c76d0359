//go:build linux

package container

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// An apiServer is that of Kubernetes, without controllers or machines. Its namespace takes only pods that keep the
// Pod Security Standard "restricted".
type apiServer struct {
	t          testing.TB
	home, file string
}

const kubeconfig = `
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: %q}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: %s}}]
current-context: test
`

func startAPIServer(t testing.TB) apiServer {
	needNamespaces(t)
	needTools(t, "etcd", "kube-apiserver", "kubectl", "helm")
	dir, authority := t.TempDir(), testkit.NewAuthority(t, "kubernetes")
	own, port := authority.Sign("apiserver"), fmt.Sprint(testkit.FreePort(t))
	etcd, peers := fmt.Sprint("http://127.0.0.1:", testkit.FreePort(t)), fmt.Sprint("http://127.0.0.1:", testkit.FreePort(t))
	a := apiServer{t, dir, filepath.Join(dir, "kubeconfig")}
	must(t, os.WriteFile(dir+"/tokens", []byte("test,test,1,system:masters\n"), 0o600))
	must(t, os.WriteFile(a.file, fmt.Appendf(nil, kubeconfig, port, authority.File, namespace), 0o600))
	start(t, "etcd", testkit.ProcessSpec{Program: "etcd", Args: []string{"--data-dir", dir + "/etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", peers}})
	server := start(t, "kube-apiserver", testkit.ProcessSpec{Program: "kube-apiserver", Args: []string{"--etcd-servers", etcd, "--bind-address", "127.0.0.1", "--secure-port", port,
		"--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none", "--service-cluster-ip-range", "10.96.0.0/24",
		"--tls-cert-file", own.CertFile, "--tls-private-key-file", own.KeyFile, "--token-auth-file", dir + "/tokens",
		"--service-account-issuer", "https://localhost", "--service-account-key-file", own.CertFile, "--service-account-signing-key-file", own.KeyFile,
		"--disable-admission-plugins", "ServiceAccount"}})
	testkit.Eventually(t, "the API server", func() bool {
		if !server.Running() {
			t.Fatal("the API server has ended")
		}
		return getWith(authority.Pool(), "https://127.0.0.1:"+port+"/readyz", "Bearer test") == 200
	})
	a.must("", "create", "namespace", namespace)
	a.must("", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	return a
}

func (a apiServer) run(input string, words ...string) (said string, err error) {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin, cmd.Env = strings.NewReader(input), []string{"HOME=" + a.home, "KUBECONFIG=" + a.file, "PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must runs kubectl.
func (a apiServer) must(input string, words ...string) string {
	a.t.Helper()
	said, err := a.run(input, append([]string{"kubectl", "--warnings-as-errors"}, words...)...)
	if err != nil {
		a.t.Fatalf("kubectl %q: %v\n%s", words, err, said)
	}
	return said
}

// check has the server look at some manifests, and at a pod of each StatefulSet: much is checked only in that.
func (a apiServer) check(text string) (said string, err error) {
	for name, o := range parseObjects(a.t, text) {
		if !strings.HasPrefix(name, "StatefulSet/") {
			continue
		}
		pod := maps.Clone(at(o, "spec", "template"))
		pod["apiVersion"], pod["kind"], at(pod, "metadata")["name"] = "v1", "Pod", strings.TrimPrefix(name, "StatefulSet/")+"-0"
		for _, claim := range at(o, "spec")["volumeClaimTemplates"].([]any) {
			name := at(claim.(map[string]any), "metadata")["name"]
			at(pod, "spec")["volumes"] = append(at(pod, "spec")["volumes"].([]any), map[string]any{"name": name, "persistentVolumeClaim": map[string]any{"claimName": name}})
		}
		encoded, err := json.Marshal(pod)
		must(a.t, err)
		text += "\n---\n" + string(encoded)
	}
	return a.run(text, "kubectl", "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-")
}

func (a apiServer) passwords() string {
	return a.must("", "get", "secret", "hyperkv-secret", "-o", "jsonpath={.data.auth-password} {.data.cluster-password}")
}

// everyValue gives each one of the chart another than its default.
const everyValue = `
image: {repository: registry.example/hyperkv, tag: "1.0", digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
  pullPolicy: Always, pullSecrets: [{name: registry}]}
nameOverride: cache
replicas: 5
auth: {existingSecret: mine}
tls: {existingSecret: certificate}
config: {max_memory: 1073741824, cluster_proxy: no}
terminationGracePeriodSeconds: 120
resources: {limits: {cpu: 4}}
persistence: {size: 1Ti, storageClass: fast}
backup: {to: "s3://bucket/hyperkv", existingSecret: s3, keep: 36h, extraArgs: [--keep-last, "3"]}
service: {type: LoadBalancer, annotations: {a: b}}
serviceAccount: {create: true, name: backup, annotations: {a: b}, automountToken: true}
serviceMonitor: {enabled: true, labels: {release: prometheus}, interval: 1m30s, scrapeTimeout: 5s,
  relabelings: [{targetLabel: team, replacement: shop}], metricRelabelings: [{action: drop, sourceLabels: [__name__], regex: go_.*}]}
networkPolicy: {enabled: true, clientsFrom: [{ipBlock: {cidr: 10.0.0.0/8}}], adminFrom: [{namespaceSelector: {}}], extraIngress: [{ports: [{port: 7001}]}]}
extraInitContainers: [{name: check, image: hyperkv, volumeMounts: [{name: data, mountPath: /data}],
  securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
podAnnotations: {prometheus.io/port: "8080"}
podLabels: {team: shop}
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack, labelSelector: {matchLabels: {team: shop}}}]}}
priorityClassName: system-cluster-critical
spread: {zones: DoNotSchedule, hosts: DoNotSchedule}
podSecurityContext: {runAsUser: 2000, fsGroup: 2000}
extraEnv: [{name: HYPERKV_LOG_LEVEL, value: warning}]
extraVolumes: [{name: users, secret: {secretName: users}}]
extraVolumeMounts: [{name: users, mountPath: /etc/hyperkv-users}]
`

func TestAPIServerTakesManifestsAndChart(t *testing.T) {
	t.Parallel()
	a, plain := startAPIServer(t), plainManifests(t)
	a.defineServiceMonitors()
	for _, text := range []string{
		plain, renderText(t, "hyperkv", ""), renderText(t, "1."+strings.Repeat("long", 12), everyValue), renderText(t, "007", "{cluster: false, replicas: 1}"),
	} {
		if said, err := a.check(text); err != nil {
			t.Errorf("%v\n%s", err, said)
		}
	}

	// It would notice.
	f := func(right, wrong, want string) {
		t.Helper()
		said, err := a.check(strings.Replace(plain, right, wrong, 1))
		if systemtest.Contains(t, said, want); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
	f("readinessProbe:", "readynessProbe:", "unknown field")
	f("replicas: 3", "replicas: three", "cannot unmarshal string")
	f("      labels:\n        app: hyperkv", "      labels:\n        app: other", "`selector` does not match")
	f("{name: data, mountPath", "{name: disk, mountPath", `Not found: "disk"`)
	f("runAsNonRoot: true", "runAsNonRoot: false", "PodSecurity")

	// The manifests have no password, and keep those that their comment says to set.
	a.must("", "apply", "-f", manifests)
	if got := a.passwords(); got != " " {
		t.Error("there are passwords:", got)
	}
	needTools(t, "openssl")
	comment := regexp.MustCompile(`(?m)^#   .*\n`).FindAllString(systemtest.Read(t, manifests, "hyperkv-secret.yaml"), -1)
	if said, err := a.run("", "sh", "-ec", strings.ReplaceAll(strings.Join(comment, ""), "#", "")); err != nil {
		t.Fatal(said)
	}
	twoPasswords := regexp.MustCompile(`^\S{44} \S{44}$`)
	set := a.passwords()
	a.must("", "apply", "-f", manifests)
	if now := a.passwords(); now != set || !twoPasswords.MatchString(set) {
		t.Errorf("the passwords were %q, and are %q", set, now)
	}
	a.must("", "delete", "-f", manifests)

	// The chart makes them up once.
	install := func(values string) string {
		t.Helper()
		if said, err := helm(t, values, "--kubeconfig", a.file, "upgrade", "--install", "hyperkv"); err != nil {
			t.Fatal(said)
		}
		return a.passwords()
	}
	made := install("")
	if now := install("{replicas: 5, config: {max_memory: 50%}}"); now != made || !twoPasswords.MatchString(made) {
		t.Errorf("the passwords were %q, and are %q", made, now)
	}
	if now, want := install("auth: {password: new}"), "bmV3"+made[44:]; now != want {
		t.Errorf("the passwords are %q, want %q", now, want)
	}

	t.Run("upgrades", a.testUpgrades)
	t.Run("volumePermissions", a.testVolumePermissions) // last, because it relaxes the namespace
}
