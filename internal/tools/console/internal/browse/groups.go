package browse

import (
	"bytes"
	"strconv"

	"hyperkv/resp"
)

// listedMax bounds the groups of a stream, and the consumers of a group, that are listed.
const listedMax = 500

// A GroupsRequest asks for the consumer groups of a stream, and with Group for one group's consumers and pending entries.
type GroupsRequest struct {
	Database int
	Key      []byte
	Group    *[]byte
	// Consumer limits the pending entries to those of one consumer. Cursor is the Next of the page before.
	Consumer *[]byte
	Cursor   string
}

// Groups are the consumer groups of a stream.
type Groups struct {
	Groups    []Group        `json:"groups"`
	Consumers []Consumer     `json:"consumers"`
	Pending   []PendingEntry `json:"pending"`
	// GroupCount includes the groups that are not listed.
	GroupCount int `json:"groupCount"`
	// Next is the cursor of the next page of pending entries, empty after the last page.
	Next string `json:"next"`
}

// A Group is a row of XINFO GROUPS.
type Group struct {
	Name          []byte `json:"name"`
	Consumers     int64  `json:"consumers"`
	Pending       int64  `json:"pending"`
	LastDelivered string `json:"lastDelivered"`
	// Lag counts the entries that were not delivered yet. Lag is nil if deleted entries keep the server from knowing.
	Lag *int64 `json:"lag"`
}

// A Consumer is a row of XINFO CONSUMERS.
type Consumer struct {
	Name       []byte `json:"name"`
	Pending    int64  `json:"pending"`
	IdleMillis int64  `json:"idleMillis"`
}

// A PendingEntry was delivered and is not acknowledged.
type PendingEntry struct {
	ID         string `json:"id"`
	Consumer   []byte `json:"consumer"`
	IdleMillis int64  `json:"idleMillis"`
	Deliveries int64  `json:"deliveries"`
}

// ReadGroups delivers and claims nothing.
func ReadGroups(c *Client, q GroupsRequest) (*Groups, error) {
	l, err := c.open(q.Database, q.Key)
	if err != nil {
		return nil, err
	}
	v, err := l.do("XINFO", "GROUPS", string(q.Key))
	if err != nil {
		return nil, err
	}
	all := &Groups{GroupCount: len(v.Elems)}
	for _, e := range v.Elems[:min(len(v.Elems), listedMax)] {
		group := Group{Name: bytes.Clone(Field(e, "name").Str), Consumers: Field(e, "consumers").Int, Pending: Field(e, "pending").Int,
			LastDelivered: Field(e, "last-delivered-id").Text()}
		if lag := Field(e, "lag"); lag.Kind == resp.KindInt && !lag.Null {
			group.Lag = &lag.Int
		}
		all.Groups = append(all.Groups, group)
	}
	if q.Group != nil {
		err = l.readGroup(&q, all)
	}
	return all, err
}

func (l leader) readGroup(q *GroupsRequest, all *Groups) error {
	key, group := string(q.Key), string(*q.Group)
	v, err := l.do("XINFO", "CONSUMERS", key, group)
	if err != nil {
		return err
	}
	for _, e := range v.Elems[:min(len(v.Elems), listedMax)] {
		all.Consumers = append(all.Consumers, Consumer{bytes.Clone(Field(e, "name").Str), Field(e, "pending").Int, Field(e, "idle").Int})
	}
	start := "-"
	if q.Cursor != "" {
		start = q.Cursor
	}
	args := []string{"XPENDING", key, group, start, "+", strconv.Itoa(rowsMax + 1)}
	if q.Consumer != nil {
		args = append(args, string(*q.Consumer))
	}
	v, err = l.do(args...)
	for _, e := range v.Elems[:min(len(v.Elems), rowsMax)] {
		all.Pending = append(all.Pending, PendingEntry{at(e, 0).Text(), bytes.Clone(at(e, 1).Str), at(e, 2).Int, at(e, 3).Int})
	}
	all.Next = at(at(v, rowsMax), 0).Text()
	return err
}
