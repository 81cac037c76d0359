package main

import (
	"crypto/tls"
	"errors"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/internal/config"
)

func newBackupCommand() *cobra.Command {
	var server connectFlags
	var archived archivingFlags
	forArchives := archived.set()
	cmd := &cobra.Command{
		Use: "backup DIR {DEST | --to ARCHIVE}", Args: cobra.RangeArgs(1, 2),
		Short: "Copy the data of a data directory, also while a server uses it",
		Long: `Copy the data in the data directory DIR to DEST, which is not there, or empty.

A server that uses DIR is asked for a snapshot (SAVE), which other clients need not wait for;
that is what is copied. It has to run on this machine, and its password, if it has one, comes
from -a, the configuration, or REDISCLI_AUTH. The directory tells where it is reached; -h, -p, -s
and -u override that. Without a server, all snapshots and the log are copied.

The user needs INFO and SAVE; in a cluster INFO, REPLCONF and SYNC.

A node of a cluster has to run. It is asked for what the whole cluster has at one moment.

DEST is a data directory by itself: check reads it, restore copies it back, and a server could
be started on it. It gets its name when all of it is written, durable, and has been read again.

With --to the data goes into an archive of many backups, in a directory or an S3 bucket. After
the first, only the log since the last backup is copied, and each second can be restored.

A data directory that is named as one of the commands below is taken for DIR; ./list always is.`,
		Example: `  hyperkv backup /data/hyperkv /backup/monday
  hyperkv backup /data/hyperkv --to /backup/archive --every 1m --keep 7d
  hyperkv backup /data/hyperkv --to s3://bucket/hyperkv --s3-region eu-west-1 --encryption-key-file backup.key`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 2) == cmd.Flags().Changed("to") {
				return errors.New("say where the backup goes: either DEST for a single one, or --to ARCHIVE")
			}
			if len(args) == 2 && isArchive(args[1]) {
				archived.to, args = args[1], args[:1]
			}
			source, err := backupSource(cmd, &server, args[0])
			if err != nil {
				return err
			}
			if len(args) == 1 {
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
	cmd.Flags().StringP("config", "c", "", "Configuration file, for the password. Default: what "+config.EnvFile+" names, or none.")
	server.add(cmd.Flags(), usualNames)
	cmd.Flags().Lookup("cacert").Usage += "; they hold for an S3 endpoint too"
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
