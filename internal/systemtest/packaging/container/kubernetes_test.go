//go:build linux

package container

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

const (
	domain = namespace + ".svc.cluster.local"
	// endpointsLag is for how long a service still sends clients to a pod that was deleted.
	endpointsLag = time.Second
	// probeEvery is more often than manifests can ask for, and minReadySeconds is not waited for: so an update goes on
	// at the first moment at which a pod says that it may.
	probeEvery = 50 * time.Millisecond
	// podNiceness stands for the request of processor time, without which a busy machine would depose leaders.
	podNiceness = -10
)

// kubernetes does with some objects what controllers, kubelets, services and the DNS of a cluster would. It limits
// neither resources nor system calls. Owned by the test's goroutine, but for dial.
type kubernetes struct {
	t       testing.TB
	network *network
	dir     string
	dns     nameServer
	objects objects
	set     statefulSet

	mu       sync.Mutex // guards these, and the pods' ready
	services map[string]service
	pods     map[string]*pod
}

type pod struct {
	*container
	name     string
	template podTemplate
	ready    bool
}

func newKubernetes(t testing.TB) *kubernetes {
	theImage(t)
	k := &kubernetes{t: t, network: newNetwork(t), dir: t.TempDir(), objects: objects{}, services: map[string]service{}, pods: map[string]*pod{}}
	k.dns = startNameServer(t, k.network, "search "+domain+" svc.cluster.local cluster.local\noptions ndots:5\n")
	return k
}

func podName(ordinal int) string { return fmt.Sprint("hyperkv-", ordinal) }

// apply takes objects in the place of those that have their names, and makes the pods that are missing.
func (k *kubernetes) apply(all objects) {
	k.t.Helper()
	maps.Copy(k.objects, all)
	for name, o := range all {
		if name, is := strings.CutPrefix(name, "Service/"); is {
			s := as[service](k.t, o["spec"])
			k.update(func() { k.services[name] = s })
		}
	}
	set := as[statefulSet](k.t, k.objects["StatefulSet/hyperkv"]["spec"])
	k.update(func() { k.set = set })
	for ordinal := len(k.pods) - 1; ordinal >= set.Replicas; ordinal-- {
		k.delete(podName(ordinal))
	}
	for ordinal := len(k.pods); ordinal < set.Replicas; ordinal++ {
		if k.create(podName(ordinal), k.network.newAddress()); set.PodManagementPolicy != "Parallel" {
			k.awaitReady()
		}
	}
	k.awaitReady()
}

// roll is a rolling update.
func (k *kubernetes) roll() {
	k.t.Helper()
	for ordinal := k.set.Replicas - 1; ordinal >= 0; ordinal-- {
		k.replace(podName(ordinal))
	}
}

// replace is "kubectl delete pod".
func (k *kubernetes) replace(names ...string) {
	k.t.Helper()
	k.delete(names...)
	for _, name := range names {
		k.create(name, k.network.newAddress())
	}
	k.awaitReady()
}

func (k *kubernetes) delete(names ...string) {
	k.t.Helper()
	for _, name := range names {
		k.pods[name].signal(syscall.SIGTERM)
	}
	began := time.Now()
	time.Sleep(endpointsLag)
	for _, name := range names {
		p := k.pods[name]
		k.update(func() { delete(k.pods, name) })
		if code := p.exitCode(k.t, time.Duration(p.template.Spec.TerminationGracePeriodSeconds)*time.Second-time.Since(began)); code != 0 {
			k.t.Errorf("%s ends with %d", name, code)
		}
		k.network.removeHost(p.address)
	}
}

// lose ends a pod without warning.
func (k *kubernetes) lose(name string) {
	p := k.pods[name]
	p.Kill()
	k.network.removeHost(p.address)
	k.update(func() { delete(k.pods, name) })
}

func (k *kubernetes) deleteClaim(pod string) { must(k.t, os.RemoveAll(k.claimOf(pod, "data"))) }

func (k *kubernetes) claimOf(pod, claim string) string { return filepath.Join(k.dir, claim+"-"+pod) }

func (k *kubernetes) create(name, address string) {
	k.t.Helper()
	p := &pod{name: name, template: k.set.Template}
	p.container = k.run(name, address, p.template)
	k.update(func() { k.pods[name] = p })
	var probing sync.WaitGroup
	probing.Go(func() { k.probe(p) })
	k.t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		probing.Wait()
	})
}

// run starts the first container of a pod.
func (k *kubernetes) run(name, address string, template podTemplate) *container {
	k.t.Helper()
	return k.runContainer(name, k.network.addHost(address), template, template.Spec.Containers[0])
}

// runContainer starts any container of a pod that has its address already. Containers share only claimed volumes.
func (k *kubernetes) runContainer(name, address string, template podTemplate, c podContainer) *container {
	k.t.Helper()
	user := template.Spec.SecurityContext
	spec := containerSpec{
		address: address, user: fmt.Sprint(user.RunAsUser, ":", user.RunAsGroup), args: c.Args, niceness: podNiceness,
		readOnly: c.SecurityContext.ReadOnlyRootFilesystem, mounts: []mount{k.dns.resolver()},
	}
	fields := map[string]string{
		"metadata.name": name, "metadata.namespace": namespace, "status.podIP": address,
		"metadata.labels['topology.kubernetes.io/zone']": "zone-of-" + name,
	}
	for _, from := range c.EnvFrom {
		for key, value := range k.secret(from.SecretRef.Name) {
			spec.env = append(spec.env, key+"="+string(value))
		}
	}
	var references []string
	for _, e := range c.Env {
		value := strings.NewReplacer(references...).Replace(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath]
		spec.env, references = append(spec.env, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	for _, m := range c.VolumeMounts {
		dir := k.claimOf(name, m.Name)
		if i := slices.IndexFunc(template.Spec.Volumes, func(v volume) bool { return v.Name == m.Name }); i >= 0 {
			dir = k.fill(template.Spec.Volumes[i])
		} else {
			must(k.t, os.MkdirAll(dir+"/lost+found", 0o700))
		}
		shell(k.t, `chgrp -R $2 "$1"; chmod g+rwxs "$1"`, dir, fmt.Sprint(user.FSGroup))
		spec.mounts = append(spec.mounts, mount{dir, m.MountPath, m.ReadOnly})
	}
	return theImage(k.t).start(k.t, spec)
}

// fill makes a folder of a ConfigMap or a Secret, or an empty one.
func (k *kubernetes) fill(v volume) string {
	k.t.Helper()
	dir := k.t.TempDir()
	if v.ConfigMap != nil {
		for name, text := range as[map[string]string](k.t, k.objects["ConfigMap/"+v.ConfigMap.Name]["data"]) {
			must(k.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
	}
	if s := v.Secret; s != nil {
		data := k.secret(s.SecretName)
		files := data
		if s.Items != nil {
			files = map[string][]byte{}
		}
		for _, item := range s.Items {
			if files[item.Path] = data[item.Key]; data[item.Key] == nil {
				k.t.Fatalf("the Secret %s has no key %s", s.SecretName, item.Key)
			}
		}
		for name, content := range files {
			must(k.t, os.WriteFile(filepath.Join(dir, name), content, os.FileMode(s.DefaultMode)))
		}
	}
	return dir
}

func (k *kubernetes) secret(name string) map[string][]byte {
	return as[map[string][]byte](k.t, k.objects["Secret/"+name]["data"])
}

// get is the status of a page, 0 if there is none.
func get(url string) int { return getWith(nil, url, "") }

func getWith(authorities *x509.CertPool, url, authorization string) int {
	request, _ := http.NewRequest(http.MethodGet, url, nil) // the tests have made the URL
	if authorization != "" {
		request.Header.Set("Authorization", authorization)
	}
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: authorities}}}
	response, err := client.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// port is the address of one that has a name.
func (p *pod) port(name string) string {
	for _, port := range p.template.Spec.Containers[0].Ports {
		if port.Name == name {
			return fmt.Sprint(p.address, ":", port.ContainerPort)
		}
	}
	return "no port " + name
}

// probe runs as long as the pod does.
func (k *kubernetes) probe(p *pod) {
	c := p.template.Spec.Containers[0]
	passes := func(r probe) bool { return get("http://"+p.port(r.HTTPGet.Port)+r.HTTPGet.Path) == http.StatusOK }
	for p.Running() && !(passes(c.StartupProbe) && passes(c.LivenessProbe)) {
		time.Sleep(probeEvery)
	}
	tolerance := time.Duration(c.ReadinessProbe.PeriodSeconds*(c.ReadinessProbe.FailureThreshold-1)) * time.Second
	for passed, was := (time.Time{}), false; p.Running(); time.Sleep(probeEvery) {
		if passes(c.ReadinessProbe) {
			passed = time.Now()
		}
		if ready := time.Since(passed) <= tolerance; ready != was {
			was = ready
			k.update(func() { p.ready = ready })
		}
	}
}

func (k *kubernetes) awaitReady() {
	k.t.Helper()
	testkit.Eventually(k.t, "all pods to be ready", func() bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		ready := true
		for _, p := range k.pods {
			if ready = ready && p.ready; !p.Running() {
				k.t.Fatal(p.name, "has ended")
			}
		}
		return ready
	})
}

// endpoints is called under the lock.
func (k *kubernetes) endpoints(s service) (pods []*pod) {
	for _, p := range k.pods {
		selected := p.ready || s.PublishNotReadyAddresses
		for label, value := range s.Selector {
			selected = selected && p.template.Metadata.Labels[label] == value
		}
		if selected {
			pods = append(pods, p)
		}
	}
	return pods
}

// update changes something under the lock, and tells the DNS. A service has the addresses of its pods there even if it
// would have one of its own.
func (k *kubernetes) update(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	var hosts []byte
	for name, s := range k.services {
		for _, p := range k.endpoints(s) {
			hosts = fmt.Appendf(hosts, "%s %s.%s\n", p.address, name, domain)
			if s.ClusterIP == "None" && name == k.set.ServiceName {
				hosts = fmt.Appendf(hosts, "%s %s.%s.%s\n", p.address, p.name, name, domain)
			}
		}
	}
	if err := k.dns.publish(hosts); err != nil {
		k.t.Error(err)
	}
}

// dial connects to any pod of a service, or to the address of a pod. Safe for concurrent use.
func (k *kubernetes) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) == nil {
		var targets []string
		k.mu.Lock()
		for _, port := range k.services[host].Ports {
			for _, p := range k.endpoints(k.services[host]) {
				if address == fmt.Sprint(host, ":", port.Port) {
					targets = append(targets, p.port(port.TargetPort))
				}
			}
		}
		k.mu.Unlock()
		if targets == nil {
			return nil, errors.New(address + " has no endpoints")
		}
		address = targets[rand.N(len(targets))]
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// exec is "kubectl exec".
func (k *kubernetes) exec(pod, command string) string {
	k.t.Helper()
	said, err := k.pods[pod].exec(strings.Fields(command)...)
	if err != nil {
		k.t.Fatalf("%s: %s: %v\n%s", pod, command, err, said)
	}
	return said
}

// helmTest runs the pod that the chart has for it.
func (k *kubernetes) helmTest() string {
	k.t.Helper()
	c := k.run("hyperkv-test", k.network.newAddress(), as[podTemplate](k.t, k.objects["Pod/hyperkv-test"]))
	if code := c.exitCode(k.t, patience); code != 0 {
		k.t.Error("helm test ends with", code)
	}
	return c.Log()
}
