package scripting_test

import (
	"fmt"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// As in Redis, scripts share one set of settings and functions another, each until its flush.
func TestCJSONSettingsHoldOnAllLoops(t *testing.T) {
	f := func(setting, value, initial string) {
		t.Helper()
		e := familykit.NewEngine(t, map[string]string{"worker_threads": "2", "event_loops": "2"}, embedded.Families()...)
		clients := []*manualClient{newManualClient(t, e, 0), newManualClient(t, e, 1)}
		set := fmt.Sprintf("cjson.%s(%s)", setting, value)
		get := fmt.Sprintf("local t = {cjson.%s()} for i, v in ipairs(t) do t[i] = tostring(v) end return table.concat(t, ',')", setting)
		library := fmt.Sprintf("#!lua name=l\nredis.register_function('set', function() %s end) redis.register_function('get', function() %s end)", set, get)
		after := func(ofScripts, ofFunctions string, command ...string) {
			t.Helper()
			testkit.Must(t, clients[0], command...)
			testkit.Must(t, clients[0], "FUNCTION", "LOAD", "REPLACE", library)
			for _, c := range clients {
				testkit.Expect(t, c, `"`+ofScripts+`"`, "EVAL", get, "0")
				testkit.Expect(t, c, `"`+ofFunctions+`"`, "FCALL", "get", "0")
			}
		}
		after(initial, initial, "EVAL", "local cjson = cjson.new() "+set, "0")
		after(value, initial, "EVAL", set, "0")
		after(value, value, "FCALL", "set", "0")
		after(initial, value, "SCRIPT", "FLUSH")
		after(initial, initial, "FUNCTION", "FLUSH")
	}
	f("encode_number_precision", "3", "14")
	f("encode_sparse_array", "true,3,4", "false,2,10")
	f("encode_max_depth", "5", "1000")
	f("decode_max_depth", "5", "1000")
	f("encode_keep_buffer", "false", "true")
	f("encode_invalid_numbers", "true", "false")
	f("decode_invalid_numbers", "false", "true")
	f("decode_array_with_array_mt", "true", "false")
}
