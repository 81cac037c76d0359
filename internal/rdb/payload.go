package rdb

// A Payload is what DUMP answers, with a checksum that is right.
type Payload struct {
	Type    Type
	Version int    // of the RDB format; 0 if it was not said
	body    []byte // without the type and the footer
}

const footerBytes = 2 + 8

// OpenPayload looks at the checksum of a payload, and at the type of its value, which may be of
// any version as long as it is known. The bytes are borrowed.
func OpenPayload(b []byte) (Payload, error) {
	version, ok := payloadVersion(b)
	if !ok {
		return Payload{}, ErrChecksum
	}
	b = b[:len(b)-footerBytes]
	if len(b) == 0 {
		return Payload{Version: version}, corrupt("a payload without a value")
	}
	return payloadOf(b, version)
}

// RawPayload is the payload of a value that was read by Body.Raw. The bytes are borrowed.
func RawPayload(t Type, raw []byte) Payload { return Payload{Type: t, body: raw} }

// Write writes the value, in a form that whoever reads it knows.
func (p Payload) Write(w *Writer) error { return w.Value(p.Type, p.body) }

// Open makes a Reader of bytes read the value.
func (p Payload) Open(r *Reader) { r.Reset(p.body) }

// Visit shows the value to v. What is behind it does not matter.
func (p Payload) Visit(v Visitor) error { return NewBytesReader(p.body).Value(p.Type, v) }
