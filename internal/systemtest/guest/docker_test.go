package guest

import (
	"fmt"
	"strings"
	"testing"
)

const dockerPage = "docs/docker.md"

func TestDocker(t *testing.T) {
	needGuest(t)
	m := boot(t, source.folder(t), base.folder(t)+"/base.tar")
	story := func(name string, run func(*testing.T, *machine)) {
		m.story(name, "docker ps -a; docker ps -aq | xargs -rn 1 docker logs --tail 40; dmesg | grep -iA 30 oom-killer", func(t *testing.T) { run(t, m) })
	}
	story("readme", runAsInReadme)
	story("image", runAsInGuide)
	story("compose", composeOneServer)
	story("cluster", composeCluster)
	story("redis", composeInPlaceOfRedis)
	story("memory", fillContainers)
}

// The Dockerfile runs unchanged, on a stand-in for its base image: see make-base.
func runAsInReadme(t *testing.T, m *machine) {
	m.sh(t, `cp -a /mnt/source hyperkv && cd hyperkv
		export BUILDKIT_PROGRESS=quiet
		docker import --change 'ENV PATH=/usr/local/go/bin:/usr/sbin:/usr/bin:/sbin:/bin GOPROXY=off' /mnt/base.tar \
			"$(sed -n 's/^FROM \(.*\) AS build/\1/p' Dockerfile)"`)
	// The command stays in the foreground.
	m.sh(t, fmt.Sprintf(`{ %s; } &
		until [ "$(redis-cli -a secret --no-auth-warning ping 2>&1)" = PONG ]; do kill -0 $!; sleep 2; done`, manual(t, "README.md", "docker build")))
	m.await(t, "docker ps | grep -F '(healthy)'")
	m.expect(t, "redis-cli ping", "NOAUTH Authentication required.")
	m.expect(t, "docker wait $(docker stop $(docker ps -q))", "0")
	m.sh(t, "docker container prune --force")
}

func runAsInGuide(t *testing.T, m *machine) {
	m.expect(t, manual(t, dockerPage, "docker run -d"), "OK")
	m.expect(t, "docker exec $(docker ps -q) hyperkv cli config get maxmemory | tail -n 1", fmt.Sprint(2<<30*70/100))
	// The volume outlasts a kill and the container.
	w := m.startWriter(t, serviceAddress)
	m.sh(t, "docker rm --force $(docker ps -q); docker run -d -p 6379:6379 -v hyperkv:/data -e HYPERKV_AUTH_PASSWORD=$REDISCLI_AUTH hyperkv")
	w.stop(t)
	m.sh(t, "docker rm --force $(docker ps -q)")
}

func composeOneServer(t *testing.T, m *machine) {
	m.expect(t, manual(t, dockerPage, "docker compose up --wait"), "OK")
	m.sh(t, "export REDISCLI_AUTH=$(sed -n s/HYPERKV_AUTH_PASSWORD=//p .env)")
	w := m.startWriter(t, serviceAddress)
	m.sh(t, "docker compose down; docker compose up --wait")
	w.stop(t)
	m.sh(t, "docker compose down --volumes")
}

func composeCluster(t *testing.T, m *machine) {
	m.follow(t, dockerPage, "compose.cluster.yaml up --wait")
	m.sh(t, "export COMPOSE_FILE=compose.cluster.yaml")
	w := m.startWriter(t, "127.0.0.1:7001")
	// The rolling upgrade of the guide. The image is the same, so only --force-recreate replaces the containers.
	m.sh(t, `docker compose build
		for node in node{1,2,3}; do
			docker compose up --wait --force-recreate $node
			docker compose exec $node hyperkv cluster status --wait
		done`)
	m.sh(t, "docker compose kill node2")
	w.awaitProgress(t)
	// The containers may come back with one another's addresses.
	m.sh(t, "docker compose down; docker compose up --wait")
	w.stop(t)
	m.sh(t, "docker compose down --volumes; unset COMPOSE_FILE")
}

func composeInPlaceOfRedis(t *testing.T, m *machine) {
	m.sh(t, fmt.Sprintf("mkdir ~/shop && cd ~/shop && echo REDIS_PASSWORD=secret >.env\ncat >compose.yaml <<'END'\n%sEND",
		manual(t, dockerPage, "command: redis-server")))
	const cli = "docker compose exec redis redis-cli -a secret "
	m.expect(t, "docker compose up --wait; "+cli+"set greeting hello", "OK")
	m.expect(t, "docker compose down; docker compose up --wait; "+cli+"get greeting", "hello")
	m.sh(t, "docker compose down --volumes")
}

// With the image's memory settings, a full server refuses writes or moves values to disk. The kernel kills nothing.
func fillContainers(t *testing.T, m *machine) {
	const limitMiB = 256
	m.sh(t, "unset REDISCLI_AUTH; head -c 60000 /dev/urandom >~/value")
	run := func(t *testing.T, name string, port int, flags string) {
		t.Helper()
		m.sh(t, fmt.Sprintf("docker run -d --name %s --network host --no-healthcheck --memory %dm hyperkv --host 127.0.0.1 --port %d --metrics-port 0 %s",
			name, limitMiB, port, flags))
	}
	// fill offers twice the limit, in values that do not compress, and returns the last reply.
	fill := func(t *testing.T) string {
		t.Helper()
		return m.sh(t, fmt.Sprintf(`{ redis-cli -c -e -r %d -x eval "for i = 1, 8 do redis.call('set', KEYS[1] .. redis.call('incr', KEYS[1]), ARGV[1]) end return 'stored'" \
			1 '{page}' <~/value 2>&1 || true; } | tail -n 1`, 2*limitMiB<<20/(8*60000)))
	}
	expectAlive := func(t *testing.T, names string) {
		t.Helper()
		m.expect(t, "sleep 5; docker inspect -f '{{.State.Status}} {{.State.OOMKilled}}' "+names+" | sort -u | xargs", "running false")
		m.sh(t, "docker stats --no-stream; docker rm --force --volumes "+names)
	}

	for _, backend := range backends {
		t.Run(backend, func(t *testing.T) {
			run(t, backend, 6379, "--storage-backend "+backend)
			m.await(t, "redis-cli -e dbsize")
			want := "stored"
			if backend == "memory" {
				want = "OOM"
			}
			if reply := fill(t); !strings.HasPrefix(reply, want) {
				t.Errorf("the last reply is not %s", want)
			}
			m.expect(t, "for n in 1 2000; do redis-cli get {page}$n | head -c -1 | cmp - ~/value; done; echo same", "same")
			expectAlive(t, backend)
		})
	}
	t.Run("cluster", func(t *testing.T) {
		for i, name := range []string{"node1", "node2", "node3"} {
			run(t, name, 6379+i, fmt.Sprintf("--enable-clustering --node-id %s --cluster-port %d --join 127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002", name, 7000+i))
		}
		m.await(t, "docker exec node1 hyperkv cluster status --wait")
		if reply := fill(t); !strings.HasPrefix(reply, "OOM") {
			t.Error("the last reply is not OOM")
		}
		m.sh(t, "docker exec node1 hyperkv cluster status --wait")
		expectAlive(t, "node1 node2 node3")
	})
}
