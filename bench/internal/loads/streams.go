package loads

func streams(items int) Dataset {
	d := collections("stream", items, "XADD __key__ __int__-1 field __data__")
	d.PerKey = []string{"XGROUP CREATE __key__ group 0"}
	return d
}

func streamLoads() (t table) {
	const id = " __int__-1"
	for _, items := range []int{smallItems, largeItems} {
		d := streams(items)
		t.add(d, Reads, "XLEN __key__", "XRANGE __key__"+id+" + COUNT 10", "XREVRANGE __key__ + - COUNT 10", "XREAD COUNT 10 STREAMS __key__ __int__-0",
			"XINFO STREAM = XINFO STREAM __key__", "XINFO GROUPS = XINFO GROUPS __key__")
		t.add(d, Adds, "XADD __key__ * field __data__", "XADD IDMP = XADD __key__ IDMP producer __field__ * field __data__")
		t.add(d, Changes, "XSETID __key__ "+farMillis+"-0", "XGROUP SETID = XGROUP SETID __key__ group"+id)
		t.add(d, UsesItems, "XREADGROUP GROUP group reader COUNT 1 STREAMS __key__ >", "XDEL __key__"+id, "XDELEX __key__ IDS 1"+id,
			"XIDMPRECORD __key__ producer __field__"+id, "XGROUP CREATECONSUMER = XGROUP CREATECONSUMER __key__ group __field__")
		d.Name, d.PerKey = "pending "+d.Name, append(d.PerKey, "XREADGROUP GROUP group reader STREAMS __key__ >")
		t.add(d, Reads, "XPENDING __key__ group", "XPENDING of 10 = XPENDING __key__ group"+id+" + 10", "XINFO CONSUMERS = XINFO CONSUMERS __key__ group")
		t.add(d, Changes, "XCLAIM __key__ group heir 0"+id, "XAUTOCLAIM __key__ group heir 0"+id+" COUNT 5")
		t.add(d, UsesItems, "XACK __key__ group"+id, "XACKDEL __key__ group IDS 1"+id, "XNACK __key__ group FAIL IDS 1"+id)
		if items == smallItems {
			t.add(d, UsesKeys, "XGROUP CREATE = XGROUP CREATE __key__ second $", "XGROUP DESTROY = XGROUP DESTROY __key__ group",
				"XGROUP DELCONSUMER = XGROUP DELCONSUMER __key__ group reader", "XCFGSET __key__ IDMP-DURATION 500")
		}
	}
	t.add(streams(smallItems), UsesKeys, "XTRIM __key__ MAXLEN 5")
	t.add(streams(mediumItems), UsesKeys, "XTRIM __key__ MAXLEN 500")
	t.add(streams(mediumItems), Changes, "XADD MAXLEN = XADD __key__ MAXLEN 1000 * field __data__", "XADD MAXLEN ~ = XADD __key__ MAXLEN ~ 1000 * field __data__")
	return t
}
