package hyperloglog

// IsSketch says that a string has the header of a HyperLogLog.
func IsSketch(s []byte) bool {
	return len(s) >= headerBytes && string(s[:4]) == "HYLL" && s[encodingAt] <= encodingSparse &&
		(s[encodingAt] != encodingDense || len(s) == denseBytes)
}

// unitedSparseBytes is up to which size a union is sparse. It is no setting, since all sites must make the same.
const unitedSparseBytes = 3000

// Unite is the union of sketches, whatever their order; false if one is none, or is corrupted.
func Unite(sketches ...[]byte) ([]byte, bool) {
	var t table
	for _, s := range sketches {
		if !IsSketch(s) || !t.include(s) {
			return nil, false
		}
	}
	w := writer{sketch: emptySketch(nil), sparseBytesMax: unitedSparseBytes}
	t.raise(&w)
	w.forget()
	return w.sketch, true
}
