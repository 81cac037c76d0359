package importexport

import (
	"encoding/json"
	"fmt"

	"hyperkv/internal/rdb"
)

// A jsonModule is a value of a module type, as the items of an RDB file.
type jsonModule struct {
	Version int              `json:"version"`
	Items   []jsonModuleItem `json:"items"`
}

type jsonModuleItem struct {
	tag   string
	value json.RawMessage
}

func (i *jsonModuleItem) UnmarshalJSON(text []byte) error {
	return decodeTuple(text, "[tag, item]", 2, &i.tag, &i.value)
}

func (v *jsonModule) write(w *rdb.Writer, t rdb.ModuleType) error {
	if v.Version < t.OldestVersion || v.Version > t.NewestVersion {
		return fmt.Errorf("version %d of %s is unknown", v.Version, t.Name)
	}
	t.Version = v.Version
	m := w.Module(&t)
	for _, item := range v.Items {
		var err error
		switch item.tag {
		case "text":
			err = writeItem(item.value, func(text jsonText) { m.Text(text) })
		case "unsigned":
			err = writeItem(item.value, m.Unsigned)
		case "signed":
			err = writeItem(item.value, m.Signed)
		case "double":
			err = writeItem(item.value, func(f jsonScore) { m.Double(float64(f)) })
		default:
			err = fmt.Errorf("the tag %.32q is none of text, unsigned, signed, double", item.tag)
		}
		if err != nil {
			return err
		}
	}
	m.End()
	return nil
}

func writeItem[V any](text []byte, write func(V)) error {
	var item V
	if err := decodeStrictly(text, &item); err != nil {
		return err
	}
	write(item)
	return nil
}
