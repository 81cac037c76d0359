package rdb

// The fields by which a snapshot of a cluster says that it is partial. Their values are ranges, as in "0-99,200-299".
const (
	// AuxMissingSlots has the slots of which no replica could be read.
	AuxMissingSlots = "hyperkv-missing-slots"
	// AuxUnconfirmedSlots has the slots that were read from a replica without a leader.
	AuxUnconfirmedSlots = "hyperkv-unconfirmed-slots"
)

// AuxField returns a field as a piece of a file's body, which may stand before or behind any key.
func AuxField(name, value string) []byte {
	w := NewPlainWriter(Version)
	w.Byte(opAux)
	w.Text([]byte(name))
	w.Text([]byte(value))
	return w.Take(nil)
}
