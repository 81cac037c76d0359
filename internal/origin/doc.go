// Package origin ties the parts of a data directory to each other and to their directory. The parts are the folders
// journal, snapshots and backend. Each may be a link or a mount point, so a part can be absent for a while, come from
// elsewhere, or be shared with a copy of the directory that has only copied the link.
//
// Each part has a file datadir.OriginName with a stamp and a path:
//
//   - The stamp is the directory's random ID and its epoch. A repair begins a new epoch, and a directory that is found at
//     another path gets a new ID. Parts with different stamps do not belong together (RequireMatching).
//   - The path is where the directory was when it last used the part. If the directory at that path still leads to the
//     part, no other directory may change the part (RequireOwn). Otherwise the directory was moved.
//
// A part without a readable file matches any other: older versions, backups and restores write none. The positions that
// snapshots and checkpoints have in the journal guard such parts.
//
// Start with Record in stamp.go. file.go has the format, copies.go the rules for copies, and contents.go those for lost files.
package origin
