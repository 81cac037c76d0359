package config

import "errors"

type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// Invalid marks an error of a start that only another configuration cures, and keeps its text. Invalid(nil) is nil.
func Invalid(err error) error {
	if err == nil {
		return nil
	}
	return invalidError{err}
}

// IsInvalid reports whether an error has that mark, or is Mistakes.
func IsInvalid(err error) bool {
	return errors.As(err, new(invalidError)) || errors.As(err, new(Mistakes))
}
