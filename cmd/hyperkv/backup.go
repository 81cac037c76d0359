package main

import (
	"crypto/tls"
	"errors"

	"github.com/spf13/cobra"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/datatools"
)

func newBackupCommand() *cobra.Command {
	var server connectFlags
	var archived archivingFlags
	var partial bool
	forArchives := archived.set()
	cmd := &cobra.Command{
		Use: "backup DIR {DEST | --to ARCHIVE}", Args: cobra.RangeArgs(1, 2),
		Short: "Back up a data directory, even while the server is running",
		Long: `Back up the data directory DIR to DEST, which must be empty or not exist.

If a server is using DIR, it is asked for a snapshot (SAVE), which does not block other clients,
and that snapshot is copied. The server must run on this machine. Its address is read from DIR,
unless -h, -p, -s or -u gives one. Its password comes from -a, the configuration or REDISCLI_AUTH.
If no server is running, all snapshots and the AOF are copied.

The ACL user needs INFO and SAVE. In a cluster it needs INFO, REPLCONF and SYNC.

A cluster node must be running. Its backup is a consistent snapshot of the whole cluster.
If shard groups have no leader, or the node is stopped, --partial saves what the remaining replicas
have. It lists the slots that are missing or may be out of date, and the exit code is then 3.

DEST is a complete data directory: "hyperkv check" verifies it, "hyperkv restore" copies it back,
and a server can start on it. DEST appears only after it has been written, synced and verified.

With --to, the backup goes into an archive, which is a directory or an S3 bucket. After the first
backup, only the new part of the AOF is copied. An archive allows point-in-time recovery to any second.

A data directory with the name of a subcommand is taken as DIR. A path such as ./list always is.`,
		Example: `  hyperkv backup /data/hyperkv /backup/monday
  hyperkv backup /data/hyperkv --to /backup/archive --every 1m --keep 7d
  hyperkv backup /data/hyperkv --to s3://bucket/hyperkv --s3-region eu-west-1 --encryption-key-file backup.key`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 2) == cmd.Flags().Changed("to") {
				return usageError{cmd, errors.New("say where the backup goes: either DEST for a single one, or --to ARCHIVE")}
			}
			if len(args) == 2 && isArchive(args[1]) {
				archived.to, args = args[1], args[:1]
			}
			source, err := backupSource(cmd, &server, args[0])
			if err != nil {
				return err
			}
			if source.Partial = partial; len(args) == 1 {
				archived.bucket.CAFile, archived.bucket.CADir = server.tls.client.CAFile, server.tls.client.CADir
				return archived.run(cmd, source)
			}
			if err := refuseFlags(cmd, forArchives, "name one with --to in the place of DEST"); err != nil {
				return err
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			meter, out := showProgress(cmd)
			defer meter.Stop()
			source.Meter = meter
			return source.Backup(ctx, out, args[1])
		},
	}
	cmd.Flags().StringP("config", "c", "", "Configuration file to read the password from. Default: $"+config.EnvFile+", if set.")
	cmd.Flags().BoolVar(&partial, "partial", false, "Save what can be saved of a cluster that has lost a majority, or of a stopped node.")
	server.add(cmd.Flags(), usualNames)
	cmd.Flags().Lookup("cacert").Usage += " Also used for an S3 endpoint."
	cmd.Flags().AddFlagSet(forArchives)
	for _, sub := range []*cobra.Command{newBackupListCommand(), newBackupVerifyCommand(), newBackupPruneCommand(), newBackupKeygenCommand()} {
		if !datatools.IsDataDir(sub.Name()) {
			cmd.AddCommand(sub)
		}
	}
	return cmd
}

// backupSource returns a data directory with the way to its server.
func backupSource(cmd *cobra.Command, f *connectFlags, dir string) (datatools.Source, error) {
	s := datatools.Source{
		Dir: dir, Who: f.login(""), Secure: f.tls.config,
		At: datatools.Endpoint{Host: f.host.text, Port: f.port.text, Socket: f.socket.text, TLS: f.tls.on},
	}
	if err := f.check(); err != nil || f.password.given {
		return s, err
	}
	c, err := config.Load(configOptions(cmd.Flags(), false))
	if err != nil {
		return s, err
	}
	if s.Who = f.login(c.AuthPassword); c.TLSCert != "" && !f.tls.given() {
		s.Secure = func(string) (*tls.Config, error) { return ownServer(c) }
	}
	return s, nil
}
