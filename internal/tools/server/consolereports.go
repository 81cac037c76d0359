package server

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/tools/console"
	"hyperkv/internal/tools/doctor"
	"hyperkv/internal/tools/remote"
	"hyperkv/internal/tools/watch"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/persist/snapshot"
)

// This file has what the console shows and no command answers. The console checks the user's permissions first.

// Settings implements console.Server.
func (h *consoleHost) Settings() (settings []console.Setting) {
	cfg := h.engine.Config()
	atStart := config.NewParams(cfg)
	for _, k := range config.Keys() {
		if k.Hidden || k.Unlisted {
			continue
		}
		origin := cfg.Origin(k.Name)
		s := console.Setting{Name: k.Name, ConfigName: k.Param(), Value: h.engine.Params.String(k.Name), Default: k.Default, Meaning: k.Meaning,
			Origin: origin.Layer.String(), Inert: k.Effect != config.Acts}
		if origin.Layer != config.LayerDefault && origin.Where != "" {
			s.Origin += " " + origin.String()
		}
		if s.Value != atStart.String(k.Name) {
			s.Origin = "changed at run time"
		}
		if (k.Secret || k.Sensitive) && s.Value != "" || strings.Contains(s.Value, "://") { // a URL may have a login
			s.Value, s.Secret = "", true
		}
		settings = append(settings, s)
	}
	return settings
}

// Files implements console.Server.
func (h *consoleHost) Files() (files watch.Files) {
	dir := h.engine.Config().DataDir
	manifests, damaged, _ := snapshot.List(disk.OS{}, filepath.Join(dir, datadir.Snapshots)) // without the folder there are none
	for _, m := range manifests {
		files.Snapshots = append(files.Snapshots, watch.Snapshot{Number: m.Number, Created: time.UnixMilli(m.Created), Keys: m.Keys, Bytes: m.Bytes})
	}
	files.DamagedSnapshots = len(damaged)
	holds := filepath.Join(dir, datadir.Journal, "followers")
	entries, _ := os.ReadDir(holds) // the first backup makes the folder
	for _, entry := range entries {
		name, isHold := strings.CutPrefix(entry.Name(), "hold-")
		name, complete := strings.CutSuffix(name, ".json")
		if !isHold || !complete {
			continue
		}
		var hold journal.Hold
		info, statErr := entry.Info()
		text, readErr := disk.ReadStart(disk.OS{}, filepath.Join(holds, entry.Name()), 1<<20)
		if statErr == nil && readErr == nil && json.Unmarshal(text, &hold) == nil {
			files.Backups = append(files.Backups, watch.Backup{ID: name, LastRun: info.ModTime(), HeldUntil: time.UnixMilli(hold.UntilMillis), HeldBytesMax: hold.BytesMax})
		}
	}
	return files
}

const (
	// doctorTimeout is below the write timeout of the admin port.
	doctorTimeout = 20 * time.Second
	doctorKeysMax = 1_000_000
)

// Examine implements console.Server. The doctor logs in as the user at one of the server's own listeners.
func (h *consoleHost) Examine(ctx context.Context, user, password string) (findings []console.Finding, err error) {
	o := doctor.Options{Config: h.engine.Config(), Named: true, Login: remote.Login{User: user, Password: password, Optional: true},
		KeysMax: doctorKeysMax, Timeout: doctorTimeout, Resolver: net.DefaultResolver, Machine: doctor.ThisMachine()}
	if password == "" && user != "default" {
		o.Login.Password = "none" // a user without a password accepts any, and an empty one would skip the login
	}
	if o.Server, err = h.ownListener(); err != nil {
		return nil, err
	}
	if secure := h.certificates.client(); secure != nil {
		o.PeerTLS = func(string) (*tls.Config, error) { return secure, nil }
	}
	for _, f := range doctor.Examine(ctx, o).Findings {
		findings = append(findings, console.Finding{Check: f.Check, Level: f.Level.String(), Node: f.Node, Text: f.Text, Advice: f.Advice, Details: f.Details})
	}
	return findings, nil
}

// ownListener prefers a listener without TLS. Over TLS, the only certificate that is accepted is the server's own.
func (h *consoleHost) ownListener() (remote.Server, error) {
	addresses := localAddresses(h.net.Listeners())
	for _, a := range addresses {
		if !a.TLS {
			return remote.Server{Network: a.Network, Address: a.Address}, nil
		}
	}
	loaded := h.certificates.loaded.Load()
	if len(addresses) == 0 || loaded == nil || loaded.Client == nil {
		return remote.Server{}, errors.New("the server has no listener that the doctor can use")
	}
	secure := loaded.Client.Clone()
	secure.InsecureSkipVerify, secure.VerifyConnection = true, func(s tls.ConnectionState) error {
		if !s.PeerCertificates[0].Equal(loaded.Own) {
			return errors.New("the listener does not present this server's certificate")
		}
		return nil
	}
	return remote.Server{Network: addresses[0].Network, Address: addresses[0].Address, TLS: secure}, nil
}
