package embedded_test

import (
	"log"
	"strings"
	"testing"
)

func TestOpenNamesTheSettingsThatItIgnores(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for name, value := range map[string]string{"replicaof": "127.0.0.1 1", "max_memory": "64mb"} {
		var said strings.Builder
		log.SetOutput(&said)
		open(t, map[string]string{name: value})
		if ignored := name != "max_memory"; strings.Contains(said.String(), "setting="+name) != ignored || !ignored && said.Len() > 0 {
			t.Errorf("%s: %q", name, said.String())
		}
	}
}
