package datatype

import "hyperkv/internal/rdb"

// A Writer is where Type.Save writes one value.
type Writer struct {
	*rdb.Writer
	// Native reports whether only HyperKV reads the value, so that it may have what no Redis understands, such as the
	// unmerged centroids of a t-digest.
	Native bool
	// Pause, if set, may hold up the writing for as long as the value does not change; see Step.
	Pause func()
}

// Step is called by Type.Save for each element, in each pass over the elements. It returns true, so that a visitor can
// end with it.
func (w *Writer) Step() bool {
	if w.Pause != nil {
		w.Pause()
	}
	return true
}
