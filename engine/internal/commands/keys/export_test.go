package keys

// Scan is the body of SCAN, for tests that run it by itself.
var Scan = scan

// What MIGRATE answers where it cannot go on.
const (
	ErrEnding      = errEnding
	ErrMigrateExec = errMigrateExec
	ErrMigrateKeys = errMigrateKeys
	ErrNoNetwork   = errNoNetwork
	ErrRestless    = errRestless
)

// How MIGRATE finds its keys, and hides its passwords.
var (
	MigrateKeys   = migrateKeys
	RedactMigrate = redactMigrate
)
