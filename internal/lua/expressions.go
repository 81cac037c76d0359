package lua

// What the generator makes of expressions.

func (g *generator) move(to, from int) {
	if to != from {
		g.emit(opMove, to, from, 0, 0)
	}
}

// values computes a list into want new registers.
func (g *generator) values(list []*expression, want int, line int32) {
	base := g.free
	for i, e := range list {
		if i == len(list)-1 && want > len(list) && e.isOpen() {
			r := g.push()
			g.several(e, r, want-i)
			g.free = r
			g.reserve(want - i)
			g.free = base + want
			return
		}
		r := g.push()
		g.value(e, r)
		if i >= want {
			g.free = r
		}
	}
	if missing := want - len(list); missing > 0 {
		g.line = line
		g.reserve(missing)
		g.emit(opNil, g.free, g.free+missing-1, 0, 0)
		g.free += missing
	}
}

// open computes a list into new registers. It returns true if the last expression has
// left any number of values, up to the top.
func (g *generator) open(list []*expression) bool {
	for i, e := range list {
		r := g.push()
		if i == len(list)-1 && e.isOpen() {
			g.several(e, r, -1)
			return true
		}
		g.value(e, r)
	}
	return false
}

// several computes an open expression into want registers from r on, the last one in
// use. -1 is all there are.
func (g *generator) several(e *expression, r, want int) {
	if e.kind == exprDots {
		g.line = e.line
		g.emit(opVararg, r, want+1, 0, 0)
		return
	}
	g.call(e, r, want)
}

// call calls a function; r is the last register in use.
func (g *generator) call(e *expression, r, want int) {
	arguments := len(e.list)
	if e.kind == exprMethod {
		object := r
		if e.left.kind == exprLocal {
			object = e.left.variable.register
		} else {
			g.value(e.left, r)
		}
		g.push()
		g.line = e.line
		g.emit(opMethod, r, object, 0, g.text(e.text))
		arguments++
	} else {
		g.value(e.left, r)
	}
	if g.open(e.list) {
		arguments = -1
	}
	g.line = e.line
	g.emit(opCall, r, arguments+1, want+1, 0)
	g.free = r + 1
}

// operand returns a register that has the value of e: that of the variable that e is, or
// a new one.
func (g *generator) operand(e *expression) int {
	if e.kind == exprLocal {
		return e.variable.register
	}
	r := g.push()
	g.value(e, r)
	return r
}

// operandIn is operand with a register that may be used.
func (g *generator) operandIn(e *expression, r int) int {
	if e.kind == exprLocal {
		return e.variable.register
	}
	g.value(e, r)
	return r
}

// value computes the one value of e into a register.
func (g *generator) value(e *expression, to int) {
	free := g.free
	switch e.kind {
	case exprNil:
		g.line = e.line
		g.emit(opNil, to, to, 0, 0)
	case exprTrue:
		g.emit(opBool, to, 1, 0, 0)
	case exprFalse:
		g.emit(opBool, to, 0, 0, 0)
	case exprNumber, exprString:
		g.line = e.line
		k, _ := g.known(e)
		g.emit(opConstant, to, 0, 0, k)
	case exprDots:
		g.line = e.line
		g.emit(opVararg, to, 2, 0, 0)
	case exprFunction:
		g.out.inner = append(g.out.inner, generate(e.function, g.out.chunk, g.texts, g.meter))
		g.line = e.line
		g.emit(opClosure, to, 0, 0, len(g.out.inner)-1)
	case exprLocal:
		g.line = e.line
		g.move(to, e.variable.register)
	case exprCaptured:
		g.line = e.line
		op := opCaptured
		if e.variable.shared() {
			op = opShared
		}
		g.emit(op, to, int(e.index), 0, 0)
	case exprGlobal:
		g.line = e.line
		g.emit(opGlobal, to, 0, 0, g.text(e.text))
	case exprIndex:
		g.indexed(e, to)
	case exprCall, exprMethod:
		r := to
		if to < g.owned || to != g.free-1 {
			r = g.push()
		}
		g.call(e, r, 1)
		g.move(to, r)
	case exprTable:
		r := g.scratch(to)
		g.constructor(e, r)
		g.move(to, r)
	case exprArithmetic:
		g.arithmetic(e, to)
	case exprNegate, exprLength:
		r := g.operandIn(e.left, g.scratch(to))
		op := opNegate
		if e.kind == exprLength {
			op = opLength
		}
		g.line = e.line
		g.emit(op, to, r, 0, 0)
	case exprConcat:
		first := g.free
		g.value(e.left, g.push())
		right := e.right
		for ; right.kind == exprConcat && !right.single; right = right.right {
			g.value(right.left, g.push())
		}
		last := g.push()
		g.value(right, last)
		g.line = e.line
		g.emit(opConcat, to, first, last, 0)
	case exprCompare, exprNot:
		yes := g.condition(e, true)
		g.emit(opBool, to, 0, 1, 0)
		g.here(yes)
		g.emit(opBool, to, 1, 0, 0)
	case exprAnd, exprOr:
		done := g.unless(e.left, to, e.kind == exprOr)
		g.value(e.right, to)
		g.here(done)
	}
	g.free = free
}

func (g *generator) indexed(e *expression, to int) {
	table := g.operandIn(e.left, g.scratch(to))
	if name, ok := fieldName(e.right); ok {
		g.line = e.line
		g.emit(opField, to, table, 0, g.text(name))
	} else if i, ok := itemNumber(e.right); ok {
		g.line = e.line
		g.emit(opItem, to, table, 0, i)
	} else {
		key := g.operand(e.right)
		g.line = e.line
		g.emit(opIndex, to, table, key, 0)
	}
}

func (g *generator) arithmetic(e *expression, to int) {
	op := opAdd + opcode(e.operator-operatorAdd)
	const constant = opAddK - opAdd // from an operation to the one with a constant
	if e.right.kind == exprNumber {
		left := g.operandIn(e.left, g.scratch(to))
		g.line = e.line
		g.emit(op+constant, to, left, 0, g.number(e.right.number))
		return
	}
	if e.left.kind == exprNumber && (op == opAdd || op == opMul) {
		right := g.operandIn(e.right, g.scratch(to))
		g.line = e.line
		g.emit(op+constant, to, right, 1, g.number(e.left.number))
		return
	}
	left := g.operandIn(e.left, g.scratch(to))
	right := g.operand(e.right)
	g.line = e.line
	g.emit(op, to, left, right, 0)
}

// truth returns whether an expression is known to be true.
func truth(e *expression) (value, known bool) {
	switch e.kind {
	case exprNil, exprFalse:
		return false, true
	case exprTrue, exprNumber, exprString:
		return true, true
	}
	return false, false
}

// condition jumps if the truth of e is want, and goes on otherwise.
func (g *generator) condition(e *expression, want bool) jumps {
	if value, known := truth(e); known {
		if value == want {
			return g.jump(opJump, 0, 0, 0)
		}
		return 0
	}
	free := g.free
	defer func() { g.free = free }()
	switch e.kind {
	case exprNot:
		return g.condition(e.left, !want)
	case exprAnd, exprOr:
		if (e.kind == exprOr) == want {
			left := g.condition(e.left, want)
			return g.join(left, g.condition(e.right, want))
		}
		skip := g.condition(e.left, !want)
		list := g.condition(e.right, want)
		g.here(skip)
		return list
	case exprCompare:
		return g.compare(e, want)
	}
	r := g.operand(e)
	return g.jump(opTest, r, bit(want), 0)
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// withConstant are the comparisons with a constant on the right.
var withConstant = [...]opcode{
	operatorEqual:        opEqualK,
	operatorLess:         opLessK,
	operatorLessEqual:    opLessEqualK,
	operatorGreater:      opGreaterK,
	operatorGreaterEqual: opGreaterEqualK,
}

// compare jumps if a comparison gives want.
func (g *generator) compare(e *expression, want bool) jumps {
	operator, left, right := e.operator, e.left, e.right
	if operator == operatorNotEqual {
		operator, want = operatorEqual, !want
	}
	if k, ok := g.comparedTo(right, operator); ok {
		r := g.operand(left)
		g.line = e.line
		return g.jump(withConstant[operator], r, bit(want), k)
	}
	a, b := g.operand(left), g.operand(right)
	g.line = e.line
	switch operator {
	case operatorLess:
		return g.jump(opLess, a, b, bit(want))
	case operatorLessEqual:
		return g.jump(opLessEqual, a, b, bit(want))
	case operatorGreater:
		return g.jump(opLess, b, a, bit(want))
	case operatorGreaterEqual:
		return g.jump(opLessEqual, b, a, bit(want))
	}
	return g.jump(opEqual, a, b, bit(want))
}

// comparedTo returns the constant on the right of a comparison, if it fits into the
// instruction.
func (g *generator) comparedTo(e *expression, o operator) (int, bool) {
	if o != operatorEqual && e.kind != exprNumber {
		return 0, false
	}
	k, ok := g.known(e)
	return k, ok && k < 256
}

// unless jumps with the value of e in a register if its truth is exit. Otherwise it goes
// on, without having written to the register of a variable.
func (g *generator) unless(e *expression, to int, exit bool) jumps {
	free := g.free
	defer func() { g.free = free }()
	if value, known := truth(e); known {
		if value != exit {
			return 0
		}
		g.value(e, to)
		return g.jump(opJump, 0, 0, 0)
	}
	switch e.kind {
	case exprAnd, exprOr:
		if (e.kind == exprOr) == exit {
			left := g.unless(e.left, to, exit)
			return g.join(left, g.unless(e.right, to, exit))
		}
		skip := g.condition(e.left, !exit)
		list := g.unless(e.right, to, exit)
		g.here(skip)
		return list
	case exprCompare, exprNot:
		skip := g.condition(e, !exit)
		g.emit(opBool, to, bit(exit), 0, 0)
		list := g.jump(opJump, 0, 0, 0)
		g.here(skip)
		return list
	}
	r := g.operandIn(e, g.scratch(to))
	if r == to {
		return g.jump(opTest, r, bit(exit), 0)
	}
	return g.jump(opTestSet, to, r, bit(exit))
}

// flushedItems is how many values of a constructor wait in registers before they go into the
// table.
const flushedItems = 50

func (g *generator) constructor(e *expression, r int) {
	array, hash := 0, 0
	for _, i := range e.items {
		if i.key == nil {
			array++
		} else {
			hash++
		}
	}
	if array > 0 && e.items[len(e.items)-1].key == nil && e.items[len(e.items)-1].value.isOpen() {
		array-- // as many as there are then
	}
	g.line = e.line
	code := sizeCode(hash)
	g.emit(opTable, r, code, 0, sizeOf(sizeCode(array)))
	base := g.free
	pending, done := 0, 0
	flush := func() {
		if pending > 0 {
			g.emit(opList, r, pending, base, done+1)
		}
		done, pending, g.free = done+pending, 0, base
	}
	for n, i := range e.items {
		if i.key == nil {
			if pending == flushedItems {
				flush()
			}
			v := g.push()
			if n == len(e.items)-1 && i.value.isOpen() {
				g.several(i.value, v, -1)
				g.emit(opList, r, 0, base, done+1)
				pending = 0
				break
			}
			g.value(i.value, v)
			pending++
			continue
		}
		free := g.free
		p := place{target: &expression{kind: exprIndex, right: i.key}, table: r}
		_, named := fieldName(i.key)
		_, numbered := itemNumber(i.key)
		if !named && !numbered {
			p.key = g.operand(i.key)
		}
		v := g.operand(i.value)
		g.store(p, v)
		g.free = free
	}
	flush()
}

// sizeCode rounds a size up to one that fits into a byte: three bits behind the first,
// and an exponent. Constructors make tables of these sizes, as in C, where it decides
// about the border of a table with holes.
func sizeCode(n int) int {
	exponent := 0
	for n >= 16 {
		n = (n + 1) / 2
		exponent++
	}
	if n < 8 {
		return n
	}
	return (exponent+1)<<3 + n - 8
}

func sizeOf(code int) int {
	if code < 8 {
		return code
	}
	return (code&7 + 8) << (code>>3 - 1)
}
