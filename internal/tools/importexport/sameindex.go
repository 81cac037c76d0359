package importexport

import (
	"reflect"
	"slices"
	"strconv"

	"hyperkv/engine/interchange"
	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// definitionFields are the fields of FT.INFO that show how an index is defined.
var definitionFields = []string{"index_options", "index_definition", "attributes", "stopwords_list"}

// isSameIndex is migrate.ServerOptions.SameIndex. It compares the server's reply with that of a HyperKV which has only the index.
func isSameIndex(x rdb.Index, info resp.Value) bool {
	e, _, err := newScratchEngine(map[string]string{})
	if err != nil {
		return false
	}
	defer e.Close()
	client, err := e.NewClient()
	if err != nil {
		return false
	}
	defer client.Close()
	if x.Database = 0; interchange.AddIndex(e, x) != nil {
		return false
	}
	if _, err := client.Do("HELLO", "2"); err != nil { // as the server was asked
		return false
	}
	own, err := client.Do("FT.INFO", x.Name)
	return err == nil && own.Err() == nil && reflect.DeepEqual(definitionIn(own), definitionIn(info))
}

// definitionIn returns the words of the definitionFields in a reply of FT.INFO.
func definitionIn(info resp.Value) map[string][]string {
	definition := map[string][]string{}
	for pair := range slices.Chunk(info.Elems, 2) {
		if name := pair[0].Text(); slices.Contains(definitionFields, name) {
			definition[name] = appendWords(nil, pair[len(pair)-1])
		}
	}
	return definition
}

func appendWords(words []string, v resp.Value) []string {
	words = append(words, v.Text(), strconv.FormatInt(v.Int, 10))
	for _, element := range v.Elems {
		words = appendWords(words, element)
	}
	return words
}
