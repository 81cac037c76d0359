package engine

import "hyperkv/resp"

const errProtectedMode = resp.Error("DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. " +
	"If you want to connect from external computers to Redis you may adopt one of the following solutions: " +
	"1) Just disable protected mode sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the same host the server is running, " +
	"however MAKE SURE Redis is not publicly accessible from internet if you do so. Use CONFIG REWRITE to make this change permanent. " +
	"2) Alternatively you can just disable the protected mode by editing the Redis configuration file, and setting the protected mode option to 'no', and then restarting the server. " +
	"3) If you started the server manually just for testing, restart it with the '--protected-mode no' option. " +
	"4) Setup a an authentication password for the default user. " +
	"NOTE: You only need to do one of the above things in order for the server to start accepting connections from the outside.")

// refuseStranger refuses a client of another machine while anybody could be the default user, if protected_mode is on. A client
// with a certificate is no stranger, and neither is another node that forwards commands.
//
// A single server refuses the connection. A cluster node cannot tell another node from a client before the first command, so there
// a stranger begins without a login, and the gate refuses that command.
func (s *Session) refuseStranger() error {
	e, conn := s.engine, &s.info.conn
	if !e.Accounts.Default().User().NoPassword() || conn.Near || s.Local() || !e.Params.Bool("protected-mode") ||
		s.info.deputy.Load() || conn.TLS && !conn.Relayed && e.Params.String("tls-auth-clients") == "yes" {
		return nil
	}
	return errProtectedMode
}
