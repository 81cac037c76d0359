package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"hyperkv/internal/tools/archiving"
	"hyperkv/persist/archive"
	"hyperkv/persist/archive/s3"
)

// archiveFlags say how an archive of backups is reached and read.
type archiveFlags struct {
	keyFile string
	bucket  s3.Options
}

func (f *archiveFlags) add(fs *pflag.FlagSet) {
	fs.StringVar(&f.keyFile, "encryption-key-file", "", `Key file of an encrypted archive. See "hyperkv backup keygen".`)
	fs.StringVar(&f.bucket.Endpoint, "s3-endpoint", "", "URL of the S3 endpoint. Default: AWS_ENDPOINT_URL, or else Amazon S3 in the region.")
	fs.StringVar(&f.bucket.Region, "s3-region", "", "Region of the bucket. Default: AWS_REGION.")
	fs.StringVar(&f.bucket.AccessKey, "s3-access-key", "", "Access key ID. Default: AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY, or else ~/.aws/credentials.")
	fs.StringVar(&f.bucket.SecretKeyFile, "s3-secret-key-file", "", "File that contains the secret access key.")
	fs.StringVar(&f.bucket.Profile, "s3-profile", "", "Profile in ~/.aws/credentials. Default: AWS_PROFILE, or default.")
	fs.BoolVar(&f.bucket.InstanceRole, "s3-instance-role", false, "Get credentials from the metadata service of the instance, container or pod.")
}

// addCA adds the flags for the CA of the endpoint, to a command that has no tlsFlags.
func (f *archiveFlags) addCA(fs *pflag.FlagSet) {
	fs.StringVar(&f.bucket.CAFile, "cacert", "", "CA certificates for the S3 endpoint (PEM), in addition to AWS_CA_BUNDLE and the system's CAs.")
	fs.StringVar(&f.bucket.CADir, "cacertdir", "", "Directory of CA certificates.")
}

// isArchive tells the place of one from a single backup.
func isArchive(place string) bool {
	return strings.HasPrefix(place, s3.Scheme) || archive.Folder(place).Holds()
}

// with calls do for the archive in a place, shows its progress, and ends its context at a signal.
func (f *archiveFlags) with(cmd *cobra.Command, place string, do func(context.Context, *archiving.Place) error) (err error) {
	p := &archiving.Place{Store: archive.Folder(place), Flags: givenFlags(cmd.Flags(), "encryption-key-file")}
	switch {
	case strings.HasPrefix(place, s3.Scheme):
		p.Flags = append(p.Flags, givenFlags(cmd.Flags(), "s3-endpoint", "s3-region", "s3-access-key", "s3-secret-key-file", "s3-profile", "s3-instance-role", "cacert", "cacertdir")...)
		p.Store, err = s3.Open(place, f.bucket)
	case place == "" || strings.Contains(place, "://"):
		err = errors.New("an archive is a directory or s3://BUCKET/PREFIX; the address of a server goes into --s3-endpoint")
	}
	if err == nil && cmd.Flags().Changed("encryption-key-file") { // an empty variable must not mean plain text
		if p.Key, err = archive.ReadKey(f.keyFile); err != nil {
			err = fmt.Errorf("--encryption-key-file: %w", err)
		}
	}
	if err != nil {
		return err
	}
	ctx, stop := untilInterrupted(cmd)
	defer stop()
	p.Meter, p.Out = showProgress(cmd)
	defer p.Meter.Stop()
	return do(ctx, p)
}

// givenFlags returns the words that set some flags as they were set, for a command that a message suggests.
func givenFlags(fs *pflag.FlagSet, names ...string) (words []string) {
	for _, name := range names {
		switch f := fs.Lookup(name); {
		case f == nil || !f.Changed:
		case f.NoOptDefVal == "":
			words = append(words, "--"+name, f.Value.String())
		case f.Value.String() == f.NoOptDefVal:
			words = append(words, "--"+name)
		}
	}
	return words
}

// refuseFlags is an error if one of some flags was given where it would do nothing.
func refuseFlags(cmd *cobra.Command, forArchives *pflag.FlagSet, why string) (err error) {
	forArchives.VisitAll(func(f *pflag.Flag) {
		if cmd.Flags().Changed(f.Name) {
			err = fmt.Errorf("--%s is for an archive of backups: %s", f.Name, why)
		}
	})
	return err
}

func addRetentionFlags(fs *pflag.FlagSet, keep *archive.Retention) {
	fs.Var((*spanFlag)(&keep.For), "keep", "Retention period for point-in-time recovery, such as 36h or 7d. Older backups are deleted. Default: keep all.")
	fs.Var((*countFlag)(&keep.Last), "keep-last", "Number of full backups to keep, with their incremental backups. With --keep, a backup stays if either rule keeps it.")
	fs.BoolVar(&keep.PruneProtected, "prune-protected", false, "Let --keep and --keep-last also delete backups of other datasets (such as from before a server was wiped) and the last backup that has keys.")
}

// A spanFlag is a flag with a duration that may be in days.
type spanFlag time.Duration

func (s *spanFlag) Type() string { return "duration" }

func (s *spanFlag) String() string {
	if *s == 0 {
		return "0"
	}
	return time.Duration(*s).String()
}

func (s *spanFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		d = time.Duration(days) * 24 * time.Hour
	}
	if err != nil || d < time.Second {
		return errors.New("want a second or more, such as 30s, 5m, 12h or 7d")
	}
	*s = spanFlag(d)
	return nil
}

// A countFlag is a flag with a number from 1 on.
type countFlag int

func (c *countFlag) Type() string   { return "int" }
func (c *countFlag) String() string { return strconv.Itoa(int(*c)) }

func (c *countFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return errors.New("want a number from 1 on")
	}
	*c = countFlag(n)
	return nil
}
