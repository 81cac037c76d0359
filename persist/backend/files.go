package backend

import "errors"

// A FileVerifier is a Backend that notices what other programs do to its files. It is optional. It writes nothing while
// VerifyFiles fails, not even in Close.
type FileVerifier interface {
	// VerifyFiles returns an error with ErrFilesReplaced or ErrFilesLost if the folder is not as the backend has left it.
	// Safe for concurrent use.
	VerifyFiles() error
}

var (
	// ErrFilesReplaced says that the folder has other data now, which must stay as it is.
	ErrFilesReplaced = errors.New("has been replaced by another program")
	// ErrFilesLost says that a file is gone or cut short, and that the folder has no other data.
	ErrFilesLost = errors.New("has been deleted, moved or truncated by another program")
)
