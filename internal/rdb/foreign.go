package rdb

import (
	"encoding/binary"
	"fmt"
)

// Redis and Valkey count their types and versions apart since their ways have parted: from
// type 22 on a number means one thing here, and another there. The version tells whose it is.
//
//	                22            23               24                   243
//	Redis   13 …    hash, 7.4 RC  hash, 7.4 RC     hash with deadlines  of a key, by a module
//	Valkey  80 …    hash with …   hash of paths    set with deadlines   slots that are imported

// The bytes that stand for something else in Valkey.
const (
	valkeyHashByte     = byte(TypeHashMetadataPreGA)
	valkeyPathHashByte = byte(TypeHashListpackExPreGA)
	valkeySetByte      = byte(TypeHashMetadata)
	valkeyOwnMin       = valkeyHashByte // from here on
)

// typeOf is the type that a byte stands for. It is not known of what the reader has no form
// for.
func typeOf(b byte, valkey bool) (t Type, known bool) {
	if valkey && b >= valkeyOwnMin {
		switch b {
		case valkeyHashByte:
			return TypeHashValkey, true
		case valkeySetByte:
			return TypeSetValkey, true
		}
		return 0, false
	}
	t = Type(b)
	return t, t.Kind() != Unknown && t != TypeHashValkey && t != TypeSetValkey
}

// byteOf is the byte that stands for a type.
func byteOf(t Type) byte {
	switch t {
	case TypeHashValkey:
		return valkeyHashByte
	case TypeSetValkey:
		return valkeySetByte
	}
	return byte(t)
}

// foreign describes a value whose type byte b is no type here. value is the beginning of the value.
func foreign(b byte, valkey bool, value []byte) string {
	what := ""
	switch {
	case Type(b) == TypeModule2 && len(value) >= moduleIDBytes && value[0] == length64Bit:
		name := moduleName(binary.BigEndian.Uint64(value[1:]))
		if name == "vectorset" {
			return "a vector set of Redis 8"
		}
		return "a value of the module type " + name
	case Type(b) == TypeModule || Type(b) == TypeModule2:
		return fmt.Sprintf("a module's (type %d)", b)
	case valkey && b == valkeyPathHashByte:
		what = "a hash of paths of Valkey 9.2"
	case valkey:
		return fmt.Sprintf("of the unknown type %d, of Valkey", b)
	case b == arrayByte:
		what = "an array of Redis 8.8"
	case b >= 29 && b <= 32:
		what = "a hash with a template of Redis 8.10"
	default:
		return fmt.Sprintf("of the unknown type %d", b)
	}
	return fmt.Sprintf("%s (type %d)", what, b)
}

// keyMetaSpecBytes is how long the name of a class of metadata is.
const keyMetaSpecBytes = 4

// skipKeyMeta passes over what modules of Redis 8.6 and later say of the next key.
func (r *Reader) skipKeyMeta() error {
	classes, err := r.Length()
	for ; err == nil && classes > 0; classes-- {
		if _, err = r.take(keyMetaSpecBytes); err == nil {
			err = r.skipModuleValues()
		}
	}
	return err
}

// skipSlotImport passes over what Valkey 9 says of slots that it was about to get.
func (r *Reader) skipSlotImport() error {
	if err := r.skipTexts(1); err != nil {
		return err
	}
	return r.skipEach(func() error { return r.skipLengths(2) })
}

// payloadOf is the type of a payload's value, and what stands behind it.
func payloadOf(b []byte, version int) (Payload, error) {
	valkey := version >= versionValkey
	if b[0] == opForeign && !valkey && version > versionHashes {
		r := NewBytesReader(b[1:])
		if err := r.skipKeyMeta(); err != nil {
			return Payload{Version: version}, err
		}
		if b = b[1+r.Offset():]; len(b) == 0 {
			return Payload{Version: version}, corrupt("a payload without a value")
		}
	}
	t, known := typeOf(b[0], valkey)
	p := Payload{Type: t, Version: version, body: b[1:]}
	if !known || t == TypeModule2 && p.Module() == nil {
		return Payload{Version: version}, unsupportedValueError{foreign(b[0], valkey, p.body)}
	}
	return p, nil
}

// payloadVersion looks at the checksum of a payload, and says of which version it is. A zero stands for no checksum in
// the versions of Redis 8, whose slot migration writes such payloads to replicas and to the AOF.
func payloadVersion(b []byte) (version int, ok bool) {
	end := len(b) - footerBytes
	if end < 0 {
		return 0, false
	}
	version, sum := int(binary.LittleEndian.Uint16(b[end:])), binary.LittleEndian.Uint64(b[end+2:])
	unsummed := sum == 0 && version > versionShared && version <= versionNewestRedis
	if !unsummed && Checksum(0, b[:end+2]) != sum {
		return 0, false
	}
	return version, true
}
