package main

import (
	"errors"
	"fmt"
	"os"

	"hyperkv/persist/backend"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: probe DIR")
		os.Exit(2)
	}
	if err := storeRecord(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func storeRecord(dir string) error {
	open, err := backend.Find(name)
	if cause := errors.Unwrap(err); cause != nil {
		return cause // without the advice, which the script gives
	} else if err != nil {
		return err
	}
	store, err := open(backend.Options{Dir: dir})
	if err != nil {
		return err
	}
	batch := &backend.Batch{Sequence: 1}
	batch.Put(backend.Values, backend.Key{Number: 1}, make([]byte, 1000))
	return errors.Join(store.Apply(batch), store.Close())
}
