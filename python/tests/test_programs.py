"""python -m kvstore.main and python -m kvstore.benchmarks.benchmark."""

import asyncio
import dataclasses
import json
import subprocess
import sys
import unittest

import redis
from kit import PATIENCE, command_line, config, eventually, folder, needs_proc

from kvstore import HyperKVServer
from kvstore._process import free_port
from kvstore.benchmarks import benchmark

MAIN = [sys.executable, "-m", "kvstore.main"]
BENCHMARK = [sys.executable, "-m", "kvstore.benchmarks.benchmark"]


class Programs(unittest.TestCase):
    @needs_proc
    def test_main(self):
        here, port = folder(self), free_port()
        with open(f"{here}/hyperkv.yaml", "w") as file:
            file.write("metrics_port: 0\n")
        flags = f"""-c {here}/hyperkv.yaml --host 127.0.0.1 -p {port} --node-id n1 --data-dir {here}/data --max-memory 2GB
            --max-connections 77 --eviction-policy volatile-lru --enable-replication --storage-backend memory --disable-aof
            --disable-snapshots --auth-password s3cret --masterauth=s3cret --log-level DEBUG --log-file {here}/log
            --enable-profiling --pid-file {here}/pid"""
        server = subprocess.Popen(MAIN + flags.split(), stdout=subprocess.DEVNULL)
        self.addCleanup(server.kill)
        client = redis.Redis("127.0.0.1", port, password="s3cret", decode_responses=True)

        def answers():
            self.assertIsNone(server.poll())
            try:
                return client.ping()
            except redis.ConnectionError:
                return False

        eventually(answers)
        have = client.config_get("*")
        want = {"maxmemory": str(2 << 30), "maxclients": "77", "appendonly": "no", "requirepass": "s3cret", "masterauth": "s3cret"}
        self.assertEqual({name: have[name] for name in want}, want)
        self.assertNotIn("s3cret", command_line(server.pid))
        server.terminate()
        self.assertEqual(server.wait(PATIENCE), 0)

    def test_mistakes_are_named(self):
        for command, words in [
            (MAIN + ["--max-memroy", "1"], "did you mean --max-memory"),
            (MAIN + ["--daemon", "--port", "0"], "systemd"),
            (BENCHMARK + ["--storage-backend", "tape"], "tape"),
            (BENCHMARK + ["--output", "/nowhere/results.json"], "/nowhere"),
            (BENCHMARK + ["--scale", "0"], "--scale must"),
        ]:
            ended = subprocess.run(command, cwd=folder(self), capture_output=True, text=True, timeout=PATIENCE)
            self.assertNotEqual(ended.returncode, 0)
            self.assertIn(words, ended.stderr)
            self.assertNotIn("Traceback", ended.stderr)

    def test_benchmark(self):
        output = folder(self) + "/results.json"
        flags = ["--eviction-policy", "lfu", "--max-memory", "256MB", "--scale", "0.01", "--output", output]
        text = subprocess.check_output(BENCHMARK + flags, text=True)
        with open(output) as file:
            report = json.load(file)
        results = {r["name"]: r for r in report["results"]}
        self.assertEqual(len(results), 11)
        for name, r in results.items():
            self.assertIn(name, text)
            self.assertTrue(0 < r["latency_p50"] <= r["latency_p99"] <= 1000 * r["duration"], r)
        self.assertEqual(results["SET Operations"]["evictions"], 0)
        self.assertEqual(report["summary"]["total_operations"], 1670)

    def test_scenario_of_eviction_has_a_full_server(self):
        async def run():
            (scenario,) = (s for s in benchmark.SCENARIOS if s.name == "Cache Eviction")
            async with HyperKVServer(config(self, max_memory=benchmark.FULL_BYTES, eviction_policy="lru")) as server:
                result = await benchmark.measure(server, dataclasses.replace(scenario, operations=10))
                self.assertGreater(server.cache_manager.get_stats()["evictions"], result.evictions)

        asyncio.run(run())


if __name__ == "__main__":
    unittest.main()
