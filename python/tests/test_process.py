"""Starting, stopping and attaching."""

import asyncio
import os
import pathlib
import signal
import socket
import subprocess
import sys
import unittest
from unittest import mock

import redis
from kit import PATIENCE, command_line, config, eventually, folder, gone, needs_proc

from kvstore import EvictionPolicy, HyperKVConfig, HyperKVServer, ServerError, SyncHyperKVServer, _process


class Start(unittest.TestCase):
    def refused(self, settings, words):
        server = SyncHyperKVServer(settings)
        with self.assertRaisesRegex(ServerError, words):
            server.start()
        self.assertFalse(server.is_running())

    def test_failure_has_the_words_of_the_server(self):
        self.refused(config(self, eviction_policy="oldest"), 'want one of .*allkeys-lru.*not "oldest"')
        self.refused(config(self, settings={"max_memroy": 1}), "did you mean HYPERKV_MAX_MEMORY")
        self.refused(config(self, config_file="nowhere.yaml"), "nowhere.yaml")
        with mock.patch.dict(os.environ, KVSTORE_BINARY="/nowhere/hyperkv"):
            self.refused(config(self), "/nowhere/hyperkv.*no program")
        with self.assertRaisesRegex(ValueError, "port is given twice"):
            SyncHyperKVServer(config(self, settings={"port": 1})).start()
        self.assertFalse(_process._running)

    def test_another_server_is_not_taken_for_ours(self):
        with SyncHyperKVServer(config(self)) as first:
            self.refused(config(self, port=first.port, log_file=folder(self) + "/log"), "in use")
            self.refused(first.config, str(first.get_info()["server"]["process_id"]))

    def test_free_port_is_kept_for_its_server(self) -> None:
        # Linux draws from about 7,000 ports, so it would repeat a dozen of 400 that were merely closed.
        ports = [_process.free_port() for _ in range(400)]
        self.assertEqual(len(set(ports)), len(ports))
        with SyncHyperKVServer(config(self, port=ports[0])) as server:
            self.assertEqual(server.port, ports[0])

    def test_every_field_is_a_setting(self):
        here = pathlib.Path(folder(self))
        (here / "hyperkv.yaml").write_text("databases: 3\nmax_connections: 5\ntimeout: 6\n")
        settings = config(
            self, host="127.0.0.1", storage_backend="memory", max_memory=1 << 30, eviction_policy=EvictionPolicy.VOLATILE_LFU,
            memory_usage_threshold=0.85, eviction_batch_size=3, ttl_check_interval=0.5, max_keys_per_ttl_check=7,
            max_connections=99, aof_enabled=False, aof_fsync_policy="no", snapshot_enabled=True, snapshot_interval=60.0,
            node_id="n", cluster_name="c", enable_clustering=False, enable_replication=False, replication_factor=1,
            auth_password="p", enable_tls=False, tls_cert_file="", tls_key_file="", enable_metrics=False, metrics_port=0,
            enable_profiling=False, log_level="ERROR", log_file=here / "log", config_file=here / "hyperkv.yaml",
            settings={"slowlog-max-len": 11},
        )
        self.assertNotIn(None, vars(settings).values())
        with mock.patch.dict(os.environ, HYPERKV_TIMEOUT="600", HYPERKV_MAX_CONNECTIONS="6"), SyncHyperKVServer(settings) as server:
            have = server.client.config_get("*")
        want = {"maxclients": "99", "timeout": "600", "databases": "3", "maxmemory-policy": "volatile-lfu", "slowlog-max-len": "11"}
        self.assertEqual({name: have[name] for name in want}, want)

    def test_node_of_a_cluster(self):
        settings = config(self, enable_clustering=True, replication_factor=1, settings={"cluster_port": _process.free_port(), "cluster_shards": 2})
        with SyncHyperKVServer(settings) as server:
            eventually(lambda: server.client.cluster("info")["cluster_state"] == "ok")
            server.set("tags", ["a"], ttl=1000, crdt_type="orset")
            self.assertEqual((server.get("tags"), server.get_info()["clustering"]), ({"a"}, {"enabled": True}))

    @needs_proc
    def test_password_and_attach(self):
        password = "s3cret ${HOME} @/ä"
        with SyncHyperKVServer(config(self, auth_password=password)) as own:
            self.assertNotIn("s3cret", command_line(own.get_info()["server"]["process_id"]) + repr(own.config))
            url = f"redis://127.0.0.1:{own.port}"
            with self.assertRaises(redis.AuthenticationError):
                SyncHyperKVServer.attach(url).start()

            async def visit():
                async with HyperKVServer.attach(url, password=password) as attached:
                    await attached.set("k", "v")

            asyncio.run(visit())
            self.assertEqual(own.get("k"), "v")

    def test_cancelled_start_leaves_nothing(self):
        async def cancel():
            server = HyperKVServer(config(self))
            starting = asyncio.create_task(server.start())
            await asyncio.sleep(0)
            starting.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await starting
            self.assertFalse(server.is_running() or _process._running)

        asyncio.run(cancel())


@needs_proc
class Stop(unittest.TestCase):
    def test_data_stays_and_a_crash_is_told(self):
        server = SyncHyperKVServer(config(self))
        server.stop()
        server.start()
        server.set("k", "v")
        server.subscribe("c", ["a"], print)
        with self.assertLogs("kvstore", "WARNING") as logs:
            os.kill(server.get_info()["server"]["process_id"], signal.SIGKILL)
            eventually(lambda: logs.output and not server.is_running())
        with self.assertRaises(redis.ConnectionError):
            server.get("k")
        with self.assertRaisesRegex(ServerError, "signal 9"):
            server.stop()
        with server:
            self.assertEqual(server.get("k"), "v")
            port = server.port
        socket.create_server(("127.0.0.1", port)).close()

    def test_signal_to_the_whole_service(self):
        with SyncHyperKVServer(config(self)) as server:
            path = server._link.process.socket
            os.killpg(os.getpgid(server.get_info()["server"]["process_id"]), signal.SIGTERM)
            eventually(lambda: not server.is_running())
        self.assertFalse(os.path.exists(os.path.dirname(path)))

    def test_server_that_hangs_is_killed(self):
        server = SyncHyperKVServer(config(self))
        server.start()
        pid = server.get_info()["server"]["process_id"]
        os.kill(pid, signal.SIGSTOP)
        with self.assertRaisesRegex(ServerError, "killed"):
            server.stop(timeout=0.1)
        self.assertTrue(gone(pid))

    # The server is started by a thread that ends, and there are forked children: one exits, one stays.
    OWNER = """
import os, sys, threading
from kvstore import *
server = SyncHyperKVServer(HyperKVConfig(port=0, data_dir=sys.argv[1], aof_enabled=False))
thread = threading.Thread(target=server.start); thread.start(); thread.join()
if os.fork() == 0: server.stop(); sys.exit()
os.wait()
if os.fork() == 0: sys.stdin.read(); os._exit(0)
server.set("k", "saved")
print(server.get_info()["server"]["process_id"], server._link.process.socket, flush=True)
exec(sys.argv[2])
"""

    def test_server_ends_with_its_python_and_saves(self):
        for end in "pass", "os.kill(os.getpid(), 9)":
            data = folder(self)
            arguments = [sys.executable, "-W", "ignore", "-c", self.OWNER, data, end]
            with self.subTest(end), subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as owner:
                pid, path = owner.stdout.readline().split()
                owner.wait(PATIENCE)
                self.assertTrue(end != "pass" or gone(int(pid)))
                eventually(lambda: gone(int(pid)) and not os.path.exists(os.path.dirname(path)))
                with SyncHyperKVServer(HyperKVConfig(port=0, data_dir=data, aof_enabled=False)) as server:
                    self.assertEqual(server.get("k"), "saved")


if __name__ == "__main__":
    unittest.main()
