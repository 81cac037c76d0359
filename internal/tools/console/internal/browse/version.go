package browse

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"
)

// A collection within both bounds is read whole for its Version. Of a larger collection, only the length counts, and of
// a stream the newest entry too.
const (
	comparedBytesMax    = 4 << 20
	comparedElementsMax = 50_000
)

// A Version identifies the state of a key that the user has seen. The server keeps no versions, so a Version is made of the
// value, as far as the user may read the value. A restart or a failover changes no Version.
type Version struct {
	Value string `json:"value"`
	// ExpiresAtMillis is a Unix time, or -1 without a TTL.
	ExpiresAtMillis int64 `json:"expiresAtMillis"`
}

func (l leader) version(key, kind string) Version {
	var length int64
	if k, known := kinds[kind]; known {
		v, _ := l.optional(k.length, key)
		length = v.Int
	}
	expiry, _ := l.optional("PEXPIRETIME", key)
	return Version{fmt.Sprint(kind, " ", length, " ", l.valueDigest(key, kind, length)), expiry.Int}
}

func (l leader) valueDigest(key, kind string, length int64) string {
	if kind == "string" {
		if v, ok := l.optional("DIGEST", key); ok {
			return v.Text()
		}
		v, _ := l.optional("GETRANGE", key, "0", strconv.Itoa(ValueBytesMax-1))
		return digest(v.Str)
	}
	size, measured := l.optional("MEMORY", "USAGE", key)
	large := length > comparedElementsMax || size.Int > comparedBytesMax || !measured && length > rowsMax
	switch {
	case kind == "stream" && large:
		return l.streamDigest(key, 1)
	case large:
		return ""
	}
	switch kind {
	case "hash":
		return l.unorderedDigest(2, "HGETALL", key)
	case "set":
		return l.unorderedDigest(1, "SMEMBERS", key)
	case "list":
		return l.orderedDigest("LRANGE", key, "0", itoa(length))
	case "zset":
		return l.orderedDigest("ZRANGE", key, "0", itoa(length), "WITHSCORES")
	case "stream":
		return l.streamDigest(key, max(length, 1))
	case suggestionsType:
		return l.orderedDigest("FT.SUGGET", key, "", "MAX", itoa(max(length, 1)), "WITHSCORES", "WITHPAYLOADS")
	case documentType:
		return l.orderedDigest("JSON.GET", key)
	}
	if !measured {
		return ""
	}
	return l.orderedDigest("DUMP", key)
}

// streamDigest covers the newest entries, and the names of the consumer groups. What the consumers have read is left out.
func (l leader) streamDigest(key string, entries int64) string {
	digests := []byte(l.orderedDigest("XREVRANGE", key, "+", "-", "COUNT", itoa(entries)))
	groups, _ := l.optional("XINFO", "GROUPS", key)
	for _, group := range groups.Elems {
		digests = append(digests, digest(Field(group, "name").Str)...)
	}
	return digest(digests)
}

// optionalRaw returns nil if the command is refused or fails.
func (l leader) optionalRaw(args ...string) []byte {
	if !l.Allows(args...) {
		return nil
	}
	reply, _ := l.doRaw(args...)
	return reply
}

func (l leader) orderedDigest(read ...string) string { return digest(l.optionalRaw(read...)) }

// unorderedDigest adds up the hashes of the elements, each of which is so many strings of the reply.
func (l leader) unorderedDigest(strings int, read ...string) string {
	var sum uint64
	var element []byte
	for reply := scalars(l.optionalRaw(read...)); len(reply) > 0; element = element[:0] {
		for range strings {
			text := reply.next().Str
			element = append(binary.AppendUvarint(element, uint64(len(text))), text...)
		}
		hash := sha256.Sum256(element)
		sum += binary.LittleEndian.Uint64(hash[:])
	}
	return strconv.FormatUint(sum, 16)
}
