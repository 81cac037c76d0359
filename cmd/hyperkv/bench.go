package main

import (
	"github.com/spf13/cobra"

	"hyperkv/bench"
)

// newBenchCommand returns "hyperkv bench".
func newBenchCommand() *cobra.Command {
	var f bench.Flags
	var server benchServer
	cmd := &cobra.Command{
		Use:   "bench [flags]",
		Short: "Benchmark a Redis-compatible server, or compare several",
		Long: `Benchmark any Redis-compatible server, or compare HyperKV with Redis and Valkey (its peers).

By default the load is closed-loop: a connection sends its next pipeline when all replies to the
last one have arrived. With --rate it is open-loop: requests are scheduled at fixed times, and latency
is measured from the scheduled time, which avoids coordinated omission.

Command templates can contain __key__, __data__, __rand_int__ (12 digits), __field__ and __int__
(both repeat the last random number), and __rand_data__ (as long as __data__, but incompressible).

With --cluster, the connections are spread over the leaders in CLUSTER SLOTS, and each connection
uses only keys of its own node. Every command needs exactly one __key__. Redirects are not followed
and count as errors.

--compare finds the peers in --peers, or else in the variables REDIS8 and VALKEY9, or else on PATH.
Each peer also runs with io-threads, and results are relative to the best peer. Three sections run only
on request: "targets" has just the main performance targets, "redis8" the commands that Redis has added
since 7.4, and "scaling" compares HyperKV on 1, 2, 4... cores with the same number of single-core servers.

--sweep compares the servers' CPU time on a load for each command, in many short paired turns. A control
shows the noise, and --out is not written if that is above 5%. A load takes about 20 seconds, and all
of them about three hours. Beside --out NAME.md it writes the chart NAME.svg.

The cluster-* sections compare three nodes with Redis Cluster, a single HyperKV, and etcd if it is on
PATH. They also measure how long a client stalls while nodes fail and restart.

The "standard" profile runs SET, GET and a mix of both at target rates, and eight scenarios,
covering expiry, 10 and 50 clients, large values, eviction and memory pressure. The last two are
skipped for a server that is given by its address.

The "cache" profile compares eviction: hit rates with equal numbers of keys (over a tenth of
--keyspace), writes and reads in a full cache (100 bytes times --keyspace), and resident memory against
the limit (while twice --big-keys keys are written). A profile fails if it misses any target.`,
		Example: `  hyperkv bench -t set,get -n 1000000 -P 16 -r 1000000
  hyperkv bench --mix get:70,set:30 --rate 100000 --test-time 30s --html report.html
  hyperkv bench --command 'HSET __key__ __field__ __data__' -r 100000
  hyperkv bench --cluster -p 7001 -t set,get -P 16 --fill
  hyperkv bench --compare --out report.md --raw results.json --html report.html
  hyperkv bench --compare --sections messages,scripts,tls --raw again.json
  hyperkv bench --compare --sections targets --rounds 3 --test-time 1500ms
  hyperkv bench --compare --sections targets --no-peers --previous /usr/bin/hyperkv
  hyperkv bench --compare --sections scaling --out scaling.md --html scaling.html
  hyperkv bench --from results.json --from again.json --out report.md
  hyperkv bench --sweep --loads '^Z.*100000'
  hyperkv bench --sweep --loads '^main' --no-peers --previous /usr/bin/hyperkv
  hyperkv bench --profile standard
  hyperkv bench --profile cache --trace requests.txt.gz
  hyperkv bench --profile cache --sections cache-hits -r 100000`,
		Args:         cobra.NoArgs,
		SilenceUsage: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := server.check(); err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return f.Run(ctx, cmd, &server)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	server.add(flags, benchmarkNames)
	flags.Lookup("host").DefValue, flags.Lookup("port").DefValue = defaultHost, defaultPort
	flags.IntVar(&server.database, "dbnum", 0, "Database number.")
	f.Add(flags)
	cmd.MarkFlagsMutuallyExclusive("compare", "memory", "profile", "from")
	cmd.MarkFlagsMutuallyExclusive("mix", "ratio", "command", "tests")
	cmd.MarkFlagsMutuallyExclusive("requests", "test-time")
	cmd.MarkFlagsMutuallyExclusive("peers", "no-peers")
	return cmd
}

// benchServer is the bench.Server of the connection flags.
type benchServer struct{ connectFlags }

func (s *benchServer) Named() bool { return s.named() }

func (s *benchServer) Endpoint() (e bench.Endpoint, err error) {
	who := s.login("")
	if err := requirePassword(who); err != nil {
		return e, err
	}
	e = bench.Endpoint{Username: who.User, Password: who.Password, PasswordOptional: who.Optional, Database: s.database}
	e.Network, e.Address = s.address(defaultHost, defaultPort)
	e.TLS, err = s.tls.config(e.Address)
	return e, err
}
