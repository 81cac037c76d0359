// Package fileguard keeps a server from changing files that another program has put in the place of its own.
//
// Locks do not stop mv, cp or rsync, and a copy of a data directory has the same names and IDs as its original. So a Guard
// is a disk.Disk that remembers each file as the server has left it, and compares before it writes, renames or removes:
//
//	the file                                                    is        and the Guard
//	has no name any more                                        missing   goes on
//	is cut short, or was rewritten with what seems the same     damaged   refuses to change that file
//	has other contents, is unknown, or lies in another folder   foreign   refuses to change any file
//
// The owner calls Scan regularly, saves its data anew if files are missing or damaged, and then calls Reset.
//
// Contents are compared by samples: the size, the first bytes, and the bytes that were written last. Modification times,
// and the inode numbers of closed files, count only on local file systems, and never make a file foreign. A comparison and
// the change behind it are two system calls, so a change by another program between the two is found only afterwards.
//
// Start with Guard in guard.go. record.go compares one file, and scan.go all of them.
package fileguard
