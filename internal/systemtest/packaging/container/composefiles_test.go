//go:build linux

package container

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A composeService holds the fields of "docker compose config" that the tests act on.
type composeService struct {
	Image       string
	Command     []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Ports       []struct {
		HostIP string `json:"host_ip"`
		Target int
	}
	Volumes         []struct{ Source, Target string }
	Tmpfs           []string
	ReadOnly        bool   `json:"read_only"`
	StopGracePeriod string `json:"stop_grace_period"`
}

// composeConfig has Docker Compose validate and resolve a file of deploy/, with the .env file in dir.
func composeConfig(t testing.TB, file, dir string) (services map[string]composeService, err error) {
	t.Helper()
	needTools(t, "docker-compose")
	var complaints bytes.Buffer
	cmd := exec.Command("docker-compose", "--file", filepath.Join(repository, "deploy", file), "--project-directory", dir, "config", "--format", "json")
	cmd.Env, cmd.Stderr = []string{"HOME=" + dir}, &complaints
	out, err := cmd.Output()
	if err != nil || complaints.Len() > 0 {
		return nil, fmt.Errorf("docker-compose config: %v: %s", err, &complaints)
	}
	var project struct{ Services map[string]composeService }
	err = json.Unmarshal(out, &project)
	return project.Services, err
}

// A composeProject does with the services of a compose file what Docker would: each running service has an address and a
// DNS name, and named volumes outlive containers. Resources are not limited. Owned by the test's goroutine.
type composeProject struct {
	t        testing.TB
	network  *network
	dns      nameServer
	services map[string]composeService
	volumes  map[string]string // folders, by the volume's name
	running  map[string]*container
}

// newComposeProject writes .env by the commands in the file's opening comment.
func newComposeProject(t testing.TB, file string) *composeProject {
	theImage(t)
	needTools(t, "docker-compose", "dnsmasq", "openssl")
	dir := t.TempDir()
	for _, line := range regexp.MustCompile(`(?m)^#   (echo .*)`).FindAllStringSubmatch(systemtest.Read(t, repository, "deploy", file), -1) {
		shell(t, `cd "$1"; `+line[1], dir)
	}
	services, err := composeConfig(t, file, dir)
	must(t, err)
	w := newNetwork(t)
	return &composeProject{t, w, startNameServer(t, w, "options ndots:0\n"), services, map[string]string{}, map[string]*container{}}
}

// start gives the service a new container at a new address.
func (p *composeProject) start(name string) {
	p.t.Helper()
	s := p.services[name]
	spec := containerSpec{address: p.network.addHost(p.network.newAddress()), args: s.Command, readOnly: s.ReadOnly, niceness: podNiceness,
		mounts: []mount{p.dns.resolver()}}
	for variable, value := range s.Environment {
		spec.env = append(spec.env, variable+"="+value)
	}
	for _, v := range s.Volumes {
		if p.volumes[v.Source] == "" {
			p.volumes[v.Source] = filepath.Join(p.t.TempDir(), "volume")
			shell(p.t, `cp -a "$1" "$2"`, filepath.Join(theImage(p.t).root, v.Target), p.volumes[v.Source])
		}
		spec.mounts = append(spec.mounts, mount{from: p.volumes[v.Source], to: v.Target})
	}
	for _, path := range s.Tmpfs {
		dir := p.t.TempDir()
		must(p.t, os.Chmod(dir, os.ModeSticky|0o777))
		spec.mounts = append(spec.mounts, mount{from: dir, to: path})
	}
	c := theImage(p.t).start(p.t, spec)
	p.running[name] = c
	p.publishNames()
	testkit.Eventually(p.t, name+" to start", func() bool { return strings.Contains(c.Log(), "HyperKV") || !c.Running() })
}

func (p *composeProject) publishNames() {
	var hosts []byte
	for name, c := range p.running {
		hosts = fmt.Appendf(hosts, "%s %s\n", c.address, name)
	}
	must(p.t, p.dns.publish(hosts))
}

func (p *composeProject) healthy(name string) bool {
	p.t.Helper()
	check := p.services[name].Healthcheck.Test
	if !p.running[name].Running() || check[0] != "CMD" {
		p.t.Fatalf("%s has ended, or its health check needs a shell: %q", name, check)
	}
	_, err := p.running[name].exec(check[1:]...)
	return err == nil
}

// up is "docker compose up --wait".
func (p *composeProject) up() {
	p.t.Helper()
	for name := range p.services {
		if p.running[name] == nil {
			p.start(name)
		}
	}
	for name := range p.services {
		testkit.Eventually(p.t, name+" to be healthy", func() bool { return p.healthy(name) })
	}
}

// down is "docker compose down", which keeps the volumes.
func (p *composeProject) down() {
	p.t.Helper()
	for _, c := range p.running {
		c.signal(syscall.SIGTERM)
	}
	for name, c := range p.running {
		grace, err := time.ParseDuration(p.services[name].StopGracePeriod)
		must(p.t, err)
		if code := c.exitCode(p.t, grace); code != 0 {
			p.t.Errorf("%s ends with %d", name, code)
		}
		p.remove(name)
	}
}

// remove is "docker compose rm --force" of a container that has ended.
func (p *composeProject) remove(name string) {
	p.network.removeHost(p.running[name].address)
	delete(p.running, name)
	p.publishNames()
}

// connect logs in at the service's published port, after checking that the port asks for the password.
func (p *composeProject) connect(name string) *testkit.Conn {
	p.t.Helper()
	s := p.services[name]
	conn := testkit.ConnectTo(p.t, "tcp", p.running[name].address+":"+strconv.Itoa(s.Ports[0].Target))
	systemtest.Contains(p.t, testkit.Ask(p.t, conn, "GET", "greeting"), "NOAUTH")
	testkit.Must(p.t, conn, "AUTH", s.Environment["HYPERKV_AUTH_PASSWORD"])
	return conn
}

func TestComposeFilesHaveSafeDefaults(t *testing.T) {
	t.Parallel()
	for file, passwords := range map[string][]string{
		"compose.yaml":         {"HYPERKV_AUTH_PASSWORD"},
		"compose.cluster.yaml": {"HYPERKV_AUTH_PASSWORD", "HYPERKV_CLUSTER_PASSWORD"},
	} {
		dir, all := t.TempDir(), strings.Join(passwords, "=sesame\n")+"=sesame\n"
		for _, variable := range passwords {
			must(t, os.WriteFile(dir+"/.env", []byte(strings.Replace(all, variable+"=sesame", variable+"=", 1)), 0o600))
			if _, err := composeConfig(t, file, dir); err == nil || !strings.Contains(err.Error(), variable+" is missing a value") {
				t.Errorf("%s with an empty %s: %v", file, variable, err)
			}
		}
		must(t, os.WriteFile(dir+"/.env", []byte(all), 0o600))
		services, err := composeConfig(t, file, dir)
		if err != nil || len(services) == 0 {
			t.Fatalf("%s has no services: %v", file, err)
		}
		for name, s := range services {
			if len(s.Ports) != 1 || s.Ports[0].HostIP != "127.0.0.1" || s.Ports[0].Target != 6379 {
				t.Errorf("%s: %s publishes %v, want only the client port, on loopback", file, name, s.Ports)
			}
			if s.Image != "hyperkv:"+engine.Version {
				t.Errorf("%s: %s has the image %s", file, name, s.Image)
			}
		}
	}
}

func TestComposeServerKeepsItsData(t *testing.T) {
	t.Parallel()
	p := newComposeProject(t, "compose.yaml")
	p.up()
	testkit.Expect(t, p.connect("hyperkv"), "OK", "SET", "greeting", "hello")
	p.down()
	p.up()
	testkit.Expect(t, p.connect("hyperkv"), `"hello"`, "GET", "greeting")
}

func TestComposeClusterKeepsItsData(t *testing.T) {
	t.Parallel()
	p := newComposeProject(t, "compose.cluster.yaml")
	// The first node starts before the names of the others resolve.
	p.start("node1")
	testkit.Eventually(t, "node1 to answer", func() bool { _, err := p.running["node1"].exec("hyperkv", "health"); return err == nil })
	if p.healthy("node1") {
		t.Error("a node is healthy before the cluster is bootstrapped")
	}
	p.up()
	conn := p.connect("node1")
	for i := range keysEach {
		testkit.Expect(t, conn, "OK", "SET", fmt.Sprint("key", i), fmt.Sprint(i))
	}
	everyNodeServesAllKeys := func() {
		t.Helper()
		for _, name := range slices.Sorted(maps.Keys(p.running)) {
			conn := p.connect(name)
			testkit.Expect(t, conn, fmt.Sprint("(integer) ", keysEach), "DBSIZE")
			for i := range keysEach {
				testkit.Expect(t, conn, fmt.Sprintf(`"%d"`, i), "GET", fmt.Sprint("key", i))
			}
		}
	}
	// settle waits until leadership has stopped moving, as docs/docker.md has an operator do.
	settle := func() {
		t.Helper()
		said, err := p.running["node2"].exec("hyperkv", "cluster", "status", "--wait", "--timeout", patience.String())
		must(t, err)
		systemtest.Contains(t, said, "ok: 3 nodes")
	}
	settle()
	everyNodeServesAllKeys()

	p.running["node1"].Kill()
	p.remove("node1")
	p.up()
	settle()
	everyNodeServesAllKeys()

	p.down()
	p.up()
	settle()
	everyNodeServesAllKeys()
}
