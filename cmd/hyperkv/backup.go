package main

import (
	"crypto/tls"

	"github.com/spf13/cobra"

	"hyperkv/cmd/hyperkv/datatools"
	"hyperkv/cmd/hyperkv/remote"
	"hyperkv/internal/config"
)

func newBackupCommand() *cobra.Command {
	var who remote.Login
	var secure tlsFlags
	cmd := &cobra.Command{
		Use: "backup DIR DEST", Args: cobra.ExactArgs(2),
		Short: "Copy the data of a data directory, also while a server uses it",
		Long: `Copy the data in the data directory DIR to DEST, which is not there, or empty.

A server that uses DIR is asked for a snapshot (SAVE), which other clients need not wait for;
that is what is copied. It has to run on this machine, and its password, if it has one, comes
from --password, from HYPERKV_AUTH_PASSWORD, or from the configuration file. Without a server,
all snapshots and the log are copied.

A node of a cluster has to run. It is asked for what the whole cluster has at one moment.

DEST is a data directory by itself: check reads it, restore copies it back, and a server could
be started on it. It gets its name when all of it is written, durable, and has been read again.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			speak := secure.config
			if !cmd.Flags().Changed("password") {
				c, err := config.Load(configOptions(cmd.Flags(), false))
				if err != nil {
					return err
				}
				who.Password = c.AuthPassword
				if c.TLSCert != "" && !secure.given() {
					speak = func(string) (*tls.Config, error) { return ownServer(c) }
				}
			}
			ctx, stop := untilInterrupted(cmd)
			defer stop()
			return datatools.Backup(ctx, cmd.OutOrStdout(), args[0], args[1], who, speak)
		},
	}
	cmd.Flags().StringP("config", "c", "", "Configuration file, for the password. Default: what "+config.EnvFile+" names, or none.")
	cmd.Flags().StringVar(&who.User, "user", "", "User of the server to log in as, who may run INFO and SAVE; in a cluster INFO, REPLCONF and SYNC. Default: the default user.")
	cmd.Flags().StringVar(&who.Password, "password", "", "Password of the user.")
	secure.add(cmd.Flags())
	return cmd
}
