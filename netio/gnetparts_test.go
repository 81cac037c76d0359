package netio

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/panjf2000/gnet/v2/pkg/buffer/elastic"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
)

func TestAnotherVersionOfGnetIsNamed(t *testing.T) {
	private := func(name string, value any) reflect.StructField {
		return reflect.StructField{Name: name, PkgPath: "gnet", Type: reflect.TypeOf(value)}
	}
	owner := func(fields ...reflect.StructField) reflect.Type { return reflect.PointerTo(reflect.StructOf(fields)) }
	loop, attachment := owner(private("poller", new(netpoll.Poller))), private("pollAttachment", netpoll.PollAttachment{})
	conn := owner(attachment, private("outboundBuffer", elastic.Buffer{}))
	for want, types := range map[string][2]reflect.Type{
		"<nil>":                   {loop, conn},
		"no field poller":         {owner(private("renamed", new(netpoll.Poller))), conn},
		"no field outboundBuffer": {loop, owner(attachment, private("outboundBuffer", new(elastic.Buffer)))},
		"no field pollAttachment": {loop, reflect.TypeFor[int]()},
	} {
		if got := fmt.Sprint(checkGnetParts(types[0], types[1])); !strings.Contains(got, want) {
			t.Errorf("%s: %s", want, got)
		}
	}
}
