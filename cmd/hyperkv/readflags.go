package main

import (
	"strconv"

	"github.com/spf13/pflag"

	"hyperkv/internal/tools/importexport"
)

// addReadFlags adds the flags that import, export and check share: what may be left out of a source.
func addReadFlags(flags *pflag.FlagSet, o *importexport.ReadOptions) {
	flags.BoolVar(&o.SkipUnsupported, "skip-unsupported", false,
		"Leave out and list what HyperKV or the destination does not support, such as vector sets or some search indexes. Without this flag it is an error.")
	flags.Var((*corruptTailFlag)(&o.CorruptTailBytesMax), "aof-load-corrupt-tail-max-size",
		"Leave out a corrupt end of a Redis AOF if it is smaller than this, such as 4kb.")
}

// A corruptTailFlag is a number of bytes, written as for the setting of the same name.
type corruptTailFlag int64

func (f *corruptTailFlag) String() string { return strconv.FormatInt(int64(*f), 10) }
func (f *corruptTailFlag) Type() string   { return "size" }

func (f *corruptTailFlag) Set(text string) (err error) {
	*(*int64)(f), err = importexport.ParseCorruptTailSize(text)
	return err
}
