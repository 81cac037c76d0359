package hashes

import (
	"hyperkv/engine/internal/commands/random"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// HRANDFIELD key [count [WITHVALUES]]
func hrandfield(c *shard.Call) error {
	request, err := random.Parse(c.Args[2:], "WITHVALUES")
	if err != nil {
		return err
	}
	h, err := open(c, drawn)
	if err != nil {
		return err
	}
	h.expireDue()
	fields := h.ranked()
	switch {
	case !request.Counted && fields.size == 0:
		return c.Reply.Null()
	case !request.Counted:
		field, _ := fields.at(random.Below(c, fields.size))
		return field.Reply(c.Reply)
	}
	return request.Reply(c, fields.size, func(ranks []int) {
		fields.eachAt(ranks, func(field, value object.Element) {
			if request.Pairs && c.Reply.Proto >= 3 {
				c.Reply.Array(2)
			}
			field.Reply(c.Reply)
			if request.Pairs {
				value.Reply(c.Reply)
			}
		})
	})
}

// rankedFields are the fields of a hash that have not expired, by their ranks.
type rankedFields struct {
	*hash
	size int
	// places are where in the hash they are, nil if all fields are among them: while expiry
	// is held there may be others.
	places []int
}

func (h *hash) ranked() rankedFields {
	if !h.exists() {
		return rankedFields{}
	}
	r := rankedFields{hash: h, size: h.Len()}
	if h.Expired() {
		for place := range h.Len() {
			if _, _, deadline := h.At(place); deadline == 0 || deadline > h.c.Now {
				r.places = append(r.places, place)
			}
		}
		r.size = len(r.places)
	}
	return r
}

// at is the field with a rank below size, borrowed.
func (r *rankedFields) at(rank int) (field, value object.Element) {
	if r.places != nil {
		rank = r.places[rank]
	}
	field, value, _ = r.At(rank)
	return field, value
}

// eachAtShare is which part of a hash is quicker found by going through it than one by one.
const eachAtShare = 4

// eachAt visits the fields with the given ranks, which ascend; at least one.
func (r *rankedFields) eachAt(ranks []int, visit func(field, value object.Element)) {
	if len(ranks) <= r.size/eachAtShare {
		for _, rank := range ranks {
			visit(r.at(rank))
		}
		return
	}
	rank := 0
	r.Each(func(field, value object.Element, _ int64) bool {
		if rank == ranks[0] {
			visit(field, value)
			ranks = ranks[1:]
		}
		rank++
		return len(ranks) > 0
	})
}
