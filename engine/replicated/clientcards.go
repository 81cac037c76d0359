package replicated

import (
	"encoding/json"
	"os"

	"hyperkv/internal/topology"
	"hyperkv/persist/disk"
)

// clientCardsFile has node.Options.ClientCards. It is disposable: each member's next hello brings the member's card again.
const clientCardsFile = "client-cards.json"

func (f *files) readClientCards() (cards map[string]topology.ClientCard) {
	if text, err := os.ReadFile(f.path(clientCardsFile)); err != nil || json.Unmarshal(text, &cards) != nil {
		return nil
	}
	return cards
}

func (d *Dataset) keepClientCards(cards map[string]topology.ClientCard) {
	text, _ := json.Marshal(cards) // numbers and texts cannot fail
	if err := disk.Replace(d.files.disk, d.files.path(clientCardsFile), text); err != nil {
		d.log.Warn("the addresses that other nodes announce to clients cannot be saved", "err", err)
	}
}
