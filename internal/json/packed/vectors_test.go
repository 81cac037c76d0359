package packed

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"
)

func TestTakeFloat32sAgreesWithFloat(t *testing.T) {
	repeated := func(number string) string { return strings.Repeat(number+",", UntaggedMin) + number }
	for _, elements := range []string{
		repeated("0.10000000149011612"), repeated("1.2345678e-20"), repeated("0.12345678901234566"),
		`0,63,64,-7,2.5,-0.001,1e300,18446744073709551615,1.2345678e-20,0.10000000149011612`, `1,2.5,"x",3`, `0,-0.0123456789,28147497.6710655,-1234.56789012,0.5,1,1,1,1,1,1,1`, `[1],2`,
	} {
		array := Of(parse(t, "["+elements+"]", Exact))
		var want []byte
		slow, fast := array.Items(), array.Items()
		for ahead := slow; ahead.More(); slow = ahead {
			_, element := ahead.Next()
			if !element.IsNumber() {
				break
			}
			want = binary.LittleEndian.AppendUint32(want, math.Float32bits(float32(element.Float())))
		}
		if got := fast.TakeFloat32s(nil); !bytes.Equal(got, want) || !bytes.Equal(fast.rest, slow.rest) {
			t.Errorf("%.40s: %x with %d bytes left, want %x with %d", elements, got, len(fast.rest), want, len(slow.rest))
		}
		if blob := array.Float32s(); blob != nil && !bytes.Equal(blob, want) {
			t.Errorf("%.40s: the stored bytes are %x", elements, blob)
		}
	}
}
