package lua

import (
	"fmt"
	"slices"
	"strings"
	"unsafe"
)

const (
	// levelsMax bounds how deep blocks and expressions may nest, as in C.
	levelsMax = 200

	// depthMax bounds chains such as a+a+a or a.b.c, which need no nesting, because the
	// generator walks down the tree.
	depthMax = 1 << 15

	localsMax   = 200
	capturesMax = 60
)

// parser reads a chunk by recursive descent. Errors are thrown as *Error.
type parser struct {
	lexer
	meter    *meter
	function *functionNode
	visible  map[string]*variable // by name, of all functions that are open
	levels   int
	open     []statement   // of the blocks that are open
	listed   []*expression // of the lists that are open
	room     []expression  // expressions are allocated many at a time
}

// chunkID is how messages name a chunk: "=name" and "@file" give the name themselves,
// everything else is shown as source.
func chunkID(name string) string {
	const max = 59
	name, _, _ = strings.Cut(name, "\x00") // as a string of C ends
	switch {
	case strings.HasPrefix(name, "="):
		return name[1:min(len(name), max+1)]
	case strings.HasPrefix(name, "@"):
		const room = 52
		if name = name[1:]; len(name) > room {
			name = "..." + name[len(name)-room:]
		}
		return name
	}
	const room = 43
	line := name
	if end := strings.IndexAny(line, "\n\r"); end >= 0 {
		line = line[:end]
	}
	if len(line) > room {
		line = line[:room]
	}
	if len(line) < len(name) {
		line += "..."
	}
	return `[string "` + line + `"]`
}

// parse returns the tree of a chunk.
func parse(source, chunk string, meter *meter) *functionNode {
	main := &functionNode{vararg: true}
	p := &parser{
		lexer:    lexer{source: source, chunk: chunk, line: 1},
		meter:    meter,
		function: main,
		visible:  make(map[string]*variable, 16),
		open:     make([]statement, 0, 16),
	}
	p.next()
	main.body = p.block()
	if p.current.kind != tokenEOF {
		p.expected(tokenEOF)
	}
	main.endLine = p.line
	return main
}

func (p *parser) expected(kind tokenKind) {
	p.unexpected("'" + kind.String() + "' expected")
}

// accept takes the current token if it is of a kind.
func (p *parser) accept(kind tokenKind) bool {
	if p.current.kind != kind {
		return false
	}
	p.next()
	return true
}

func (p *parser) expect(kind tokenKind) {
	if !p.accept(kind) {
		p.expected(kind)
	}
}

// close expects what ends a construct that began with another token on some line.
func (p *parser) close(end, begin tokenKind, line int) {
	if p.accept(end) {
		return
	}
	if line == p.line {
		p.expected(end)
	}
	p.unexpected(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", end, begin, line))
}

func (p *parser) name() string {
	if p.current.kind != tokenName {
		p.expected(tokenName)
	}
	name := p.current.text
	p.next()
	return name
}

func (p *parser) enter() {
	if p.levels++; p.levels > levelsMax {
		p.fail("chunk has too many syntax levels", "")
	}
}

func (p *parser) limit(n, max int, what string) {
	if n <= max {
		return
	}
	where := "main function"
	if p.function.line != 0 {
		where = fmt.Sprintf("function at line %d", p.function.line)
	}
	p.fail(fmt.Sprintf("%s has more than %d %s", where, max, what), "")
}

// Variables

// declare makes a variable that is in scope after activate.
func (p *parser) declare(name string, pending int) *variable {
	p.limit(len(p.function.active)+pending+1, localsMax, "local variables")
	p.meter.take(variableBytes + growth*(pointerBytes+localBytes) + len(name))
	return &variable{name: strings.Clone(name)} // a program must not keep its source alive
}

func (p *parser) activate(variables ...*variable) {
	for _, v := range variables {
		v.owner, v.hides = p.function, p.visible[v.name]
		p.visible[v.name] = v
	}
	p.function.active = append(p.function.active, variables...)
}

// leave ends the scope of all variables of the function but the first ones.
func (p *parser) leave(scope int) {
	active := p.function.active
	for i := len(active) - 1; i >= scope; i-- {
		v := active[i]
		if v.hides == nil {
			delete(p.visible, v.name)
		} else {
			p.visible[v.name] = v.hides
		}
		v.owner, v.hides = nil, nil
	}
	p.function.active = active[:scope]
}

// resolve finds what a name stands for.
func (p *parser) resolve(name string) *expression {
	v := p.visible[name]
	if v == nil {
		e := p.expression(exprGlobal)
		e.text = name
		return e
	}
	e := p.expression(exprLocal)
	e.variable = v
	if v.owner != p.function {
		e.kind, e.index = exprCaptured, int32(p.capture(p.function, v))
	}
	if v == v.owner.arg {
		v.owner.usesArg = true
	}
	return e
}

// capture returns the index of a function's capture of a variable of another one around it.
func (p *parser) capture(f *functionNode, v *variable) int {
	for i, c := range f.captures {
		if c.variable == v {
			return i
		}
	}
	c := capture{variable: v, local: f.parent == v.owner}
	if v.captured = true; !c.local {
		c.index = p.capture(f.parent, v)
	}
	if len(f.captures) == capturesMax {
		p.function = f
		p.limit(capturesMax+1, capturesMax, "upvalues")
	}
	p.meter.take(captureBytes)
	f.captures = append(f.captures, c)
	return len(f.captures) - 1
}

// Statements

func (p *parser) atBlockEnd() bool {
	switch p.current.kind {
	case tokenElse, tokenElseif, tokenEnd, tokenEOF, tokenUntil:
		return true
	}
	return false
}

// block reads statements and leaves the scope of their variables.
func (p *parser) block() []statement {
	scope := len(p.function.active)
	list := p.statements()
	p.leave(scope)
	return list
}

func (p *parser) statements() []statement {
	p.enter()
	first := len(p.open)
	for !p.atBlockEnd() {
		p.meter.take(growth * statementBytes)
		s := p.statement()
		p.open = append(p.open, s)
		p.accept(';')
		if s.kind == stmtReturn || s.kind == stmtBreak {
			break
		}
	}
	p.levels--
	list := slices.Clone(p.open[first:])
	p.open = p.open[:first]
	return list
}

func (p *parser) statement() statement {
	line := p.line
	switch p.current.kind {
	case tokenIf:
		return p.ifStatement(line)
	case tokenWhile:
		p.next()
		condition := p.expr()
		p.expect(tokenDo)
		body := p.loop()
		p.close(tokenEnd, tokenWhile, line)
		return statement{kind: stmtWhile, line: int32(line), values: []*expression{condition}, body: body}
	case tokenDo:
		p.next()
		body := p.block()
		p.close(tokenEnd, tokenDo, line)
		return statement{kind: stmtDo, body: body}
	case tokenFor:
		return p.forStatement(line)
	case tokenRepeat:
		p.next()
		scope := len(p.function.active)
		p.function.loops++
		body := p.statements()
		p.function.loops--
		p.close(tokenUntil, tokenRepeat, line)
		condition := p.expr() // sees the variables of the body
		p.leave(scope)
		return statement{kind: stmtRepeat, line: int32(p.lastLine), values: []*expression{condition}, body: body}
	case tokenFunction:
		return p.functionStatement(line)
	case tokenLocal:
		p.next()
		if p.accept(tokenFunction) {
			v := p.declare(p.name(), 0)
			p.activate(v)
			f := p.functionBody(false, p.line)
			return statement{kind: stmtLocalFunction, line: int32(p.lastLine), variables: []*variable{v}, values: []*expression{f}}
		}
		return p.localStatement()
	case tokenReturn:
		p.next()
		s := statement{kind: stmtReturn}
		if !p.atBlockEnd() && p.current.kind != ';' {
			s.values = p.exprList()
		}
		s.line = int32(p.lastLine)
		return s
	case tokenBreak:
		p.next()
		if p.function.loops == 0 {
			p.unexpected("no loop to break")
		}
		return statement{kind: stmtBreak, line: int32(line)}
	}
	return p.expressionStatement()
}

func (p *parser) loop() []statement {
	p.function.loops++
	body := p.block()
	p.function.loops--
	return body
}

// ifStatement reads an if with all that is tried otherwise: an elseif is an if in the else
// of the one before.
func (p *parser) ifStatement(line int) statement {
	type arm struct {
		line      int
		condition *expression
		body      []statement
	}
	var arms []arm
	var last []statement
	for {
		p.meter.take(growth * statementBytes)
		at := p.line
		p.next()
		condition := p.expr()
		p.expect(tokenThen)
		arms = append(arms, arm{at, condition, p.block()})
		if p.current.kind != tokenElseif {
			break
		}
	}
	if p.accept(tokenElse) {
		last = p.block()
	}
	p.close(tokenEnd, tokenIf, line)
	var s statement
	for i := len(arms) - 1; i >= 0; i-- {
		a := arms[i]
		s = statement{kind: stmtIf, line: int32(a.line), values: []*expression{a.condition}, body: a.body, orElse: last}
		last = []statement{s}
	}
	return s
}

func (p *parser) forStatement(line int) statement {
	p.next()
	scope := len(p.function.active)
	first := p.name()
	s := statement{kind: stmtFor}
	hidden := func(names ...string) {
		for i, name := range names {
			s.variables = append(s.variables, p.declare(name, i))
		}
	}
	switch p.current.kind {
	case '=':
		p.next()
		hidden("(for index)", "(for limit)", "(for step)")
		s.variables = append(s.variables, p.declare(first, 3))
		s.values = append(s.values, p.expr())
		p.expect(',')
		s.values = append(s.values, p.expr())
		if p.accept(',') {
			s.values = append(s.values, p.expr())
		}
	case ',', tokenIn:
		s.kind = stmtForIn
		hidden("(for generator)", "(for state)", "(for control)")
		s.variables = append(s.variables, p.declare(first, 3))
		for p.accept(',') {
			s.variables = append(s.variables, p.declare(p.name(), len(s.variables)))
		}
		p.expect(tokenIn)
		s.values = p.exprList()
	default:
		p.unexpected("'=' or 'in' expected")
	}
	p.expect(tokenDo)
	s.line = int32(line)
	p.activate(s.variables...)
	s.body = p.loop()
	p.leave(scope)
	p.close(tokenEnd, tokenFor, line)
	return s
}

func (p *parser) functionStatement(line int) statement {
	p.next()
	target := p.resolve(p.name())
	method := false
	for !method && (p.current.kind == '.' || p.current.kind == ':') {
		method = p.current.kind == ':'
		p.next()
		key := p.expression(exprString)
		key.text = p.name()
		target = p.join(exprIndex, target, key)
	}
	f := p.functionBody(method, line)
	p.assign(target)
	return statement{kind: stmtAssign, line: int32(line), targets: []*expression{target}, values: []*expression{f}}
}

func (p *parser) localStatement() statement {
	s := statement{kind: stmtLocal}
	for {
		s.variables = append(s.variables, p.declare(p.name(), len(s.variables)))
		if !p.accept(',') {
			break
		}
	}
	if p.accept('=') {
		s.values = p.exprList()
	}
	s.line = int32(p.lastLine)
	p.activate(s.variables...)
	return s
}

func (p *parser) expressionStatement() statement {
	first := p.suffixed()
	if first.isCall() {
		return statement{kind: stmtCall, line: first.line, values: []*expression{first}}
	}
	s := statement{kind: stmtAssign, targets: []*expression{first}}
	for {
		last := s.targets[len(s.targets)-1]
		if last.single || last.kind < exprLocal || last.kind > exprIndex {
			p.unexpected("syntax error")
		}
		if !p.accept(',') {
			break
		}
		p.limit(len(s.targets)+1, levelsMax-p.levels, "variables in assignment")
		s.targets = append(s.targets, p.suffixed())
	}
	p.expect('=')
	s.values = p.exprList()
	for _, target := range s.targets {
		p.assign(target)
	}
	s.line = int32(p.lastLine)
	return s
}

func (p *parser) assign(target *expression) {
	if target.variable != nil {
		target.variable.assigned = true
	}
}

// Expressions

func (p *parser) expression(kind expressionKind) *expression {
	if len(p.room) == 0 {
		const many = 16
		p.meter.take(many * (expressionBytes + growth*pointerBytes)) // each may be in a list
		p.room = make([]expression, many)
	}
	e := &p.room[0]
	p.room = p.room[1:]
	e.kind, e.line = kind, int32(p.lastLine)
	return e
}

// join makes an expression of one or two others.
func (p *parser) join(kind expressionKind, left, right *expression) *expression {
	e := p.expression(kind)
	e.left, e.right = left, right
	p.deepen(e, left.depth)
	if right != nil {
		p.deepen(e, right.depth)
	}
	return e
}

// deepen notes that an expression has a part of some depth.
func (p *parser) deepen(e *expression, depth int32) {
	e.depth = max(e.depth, depth+1)
	p.function.depth = max(p.function.depth, e.depth)
	if e.depth > depthMax {
		p.fail("chunk has too many syntax levels", "")
	}
}

func (e *expression) isCall() bool { return (e.kind == exprCall || e.kind == exprMethod) && !e.single }

// isOpen says whether an expression can have any number of values.
func (e *expression) isOpen() bool { return e.isCall() || e.kind == exprDots && !e.single }

func (p *parser) exprList() []*expression {
	first := len(p.listed)
	for {
		e := p.expr()
		p.listed = append(p.listed, e)
		if !p.accept(',') {
			break
		}
	}
	list := slices.Clone(p.listed[first:])
	p.listed = p.listed[:first]
	return list
}

// binaryOperators says for each operator how tightly it binds to its left and to its right.
// What is no operator binds to nothing.
var binaryOperators = [tokenEOF + 1]struct {
	operator    operator
	kind        expressionKind
	left, right int
}{
	'+':               {operatorAdd, exprArithmetic, 6, 6},
	'-':               {operatorSub, exprArithmetic, 6, 6},
	'*':               {operatorMul, exprArithmetic, 7, 7},
	'/':               {operatorDiv, exprArithmetic, 7, 7},
	'%':               {operatorMod, exprArithmetic, 7, 7},
	'^':               {operatorPow, exprArithmetic, 10, 9},
	tokenConcat:       {operatorConcat, exprConcat, 5, 4},
	tokenEqual:        {operatorEqual, exprCompare, 3, 3},
	tokenNotEqual:     {operatorNotEqual, exprCompare, 3, 3},
	'<':               {operatorLess, exprCompare, 3, 3},
	tokenLessEqual:    {operatorLessEqual, exprCompare, 3, 3},
	'>':               {operatorGreater, exprCompare, 3, 3},
	tokenGreaterEqual: {operatorGreaterEqual, exprCompare, 3, 3},
	tokenAnd:          {operatorAnd, exprAnd, 2, 2},
	tokenOr:           {operatorOr, exprOr, 1, 1},
}

const unaryPriority = 8

func (p *parser) expr() *expression { return p.operation(0) }

// operation reads an expression whose operators bind more tightly than limit.
func (p *parser) operation(limit int) *expression {
	p.enter()
	var e *expression
	switch p.current.kind {
	case tokenNot:
		p.next()
		e = p.join(exprNot, p.operation(unaryPriority), nil)
	case '-':
		p.next()
		e = fold(p.join(exprNegate, p.operation(unaryPriority), nil))
	case '#':
		p.next()
		e = p.join(exprLength, p.operation(unaryPriority), nil)
	default:
		e = p.simple()
	}
	for {
		b := &binaryOperators[p.current.kind]
		if b.left <= limit {
			break
		}
		p.next()
		right := p.operation(b.right)
		e = p.join(b.kind, e, right)
		e.operator = b.operator
		e = fold(e)
	}
	p.levels--
	return e
}

// fold computes what is known already. As in C, nothing is folded that would give NaN.
func fold(e *expression) *expression {
	if e.left.kind != exprNumber || e.right != nil && e.right.kind != exprNumber {
		return e
	}
	var f float64
	switch e.kind {
	case exprNegate:
		f = -e.left.number
	case exprArithmetic:
		if e.right.number == 0 && (e.operator == operatorDiv || e.operator == operatorMod) {
			return e
		}
		f = arithmetic(e.operator, e.left.number, e.right.number)
	default:
		return e
	}
	if f == f {
		e.kind, e.number, e.left, e.right = exprNumber, f, nil, nil
	}
	return e
}

func (p *parser) simple() *expression {
	var e *expression
	switch p.current.kind {
	case tokenNumber:
		e = p.expression(exprNumber)
		e.number = p.current.number
	case tokenString:
		e = p.expression(exprString)
		e.text = p.current.text
	case tokenNil:
		e = p.expression(exprNil)
	case tokenTrue:
		e = p.expression(exprTrue)
	case tokenFalse:
		e = p.expression(exprFalse)
	case tokenDots:
		if !p.function.vararg {
			p.unexpected("cannot use '...' outside a vararg function")
		}
		p.function.usesDots = true
		e = p.expression(exprDots)
	case '{':
		return p.constructor()
	case tokenFunction:
		line := p.line
		p.next()
		return p.functionBody(false, line)
	default:
		return p.suffixed()
	}
	p.next()
	e.line = int32(p.lastLine)
	return e
}

// suffixed reads a name or an expression in parentheses, and what is indexed or called
// of it.
func (p *parser) suffixed() *expression {
	var e *expression
	line := p.line
	switch p.current.kind {
	case tokenName:
		e = p.resolve(p.current.text)
		p.next()
		e.line = int32(p.lastLine)
	case '(':
		p.next()
		e = p.expr()
		p.close(')', '(', line)
		e.single = true
	default:
		p.unexpected("unexpected symbol")
	}
	for {
		switch p.current.kind {
		case '.':
			p.next()
			key := p.expression(exprString)
			key.text = p.name()
			e = p.join(exprIndex, e, key)
		case '[':
			p.next()
			key := p.expr()
			p.expect(']')
			e = p.join(exprIndex, e, key)
		case ':':
			p.next()
			name := p.name()
			e = p.arguments(p.join(exprMethod, e, nil))
			e.text = name
		case '(', tokenString, '{':
			e = p.arguments(p.join(exprCall, e, nil))
		default:
			return e
		}
	}
}

func (p *parser) arguments(call *expression) *expression {
	line := p.line
	switch p.current.kind {
	case '(':
		if line != p.lastLine {
			p.unexpected("ambiguous syntax (function call x new statement)")
		}
		p.next()
		if p.current.kind != ')' {
			call.list = p.exprList()
		}
		p.close(')', '(', line)
	case '{':
		call.list = []*expression{p.constructor()}
	case tokenString:
		call.list = []*expression{p.simple()}
	default:
		p.unexpected("function arguments expected")
	}
	for _, argument := range call.list {
		p.deepen(call, argument.depth)
	}
	call.line = int32(line)
	return call
}

func (p *parser) constructor() *expression {
	line := p.line
	p.expect('{')
	e := p.expression(exprTable)
	for p.current.kind != '}' {
		var i item
		switch {
		case p.current.kind == tokenName && p.peek() == '=':
			i.key = p.expression(exprString)
			i.key.text = p.name()
			p.next()
		case p.current.kind == '[':
			p.next()
			i.key = p.expr()
			p.expect(']')
			p.expect('=')
		}
		i.value = p.expr()
		if p.deepen(e, i.value.depth); i.key != nil {
			p.deepen(e, i.key.depth)
		}
		e.items = append(e.items, i)
		if !p.accept(',') && !p.accept(';') {
			break
		}
	}
	p.close('}', '{', line)
	return e
}

// functionBody reads parameters and body of a function.
func (p *parser) functionBody(method bool, line int) *expression {
	p.meter.take(int(unsafe.Sizeof(functionNode{})))
	f := &functionNode{parent: p.function, line: line}
	p.function = f
	parameter := func(name string) {
		f.params = append(f.params, p.declare(name, 0))
		p.activate(f.params[len(f.params)-1])
	}
	p.expect('(')
	if method {
		parameter("self")
	}
	for p.current.kind != ')' {
		if p.current.kind == tokenDots {
			p.next()
			f.vararg = true
			f.arg = p.declare("arg", 0)
			p.activate(f.arg)
			break
		}
		if p.current.kind != tokenName {
			p.unexpected("<name> or '...' expected")
		}
		parameter(p.name())
		if !p.accept(',') {
			break
		}
		if p.current.kind == ')' {
			p.unexpected("<name> or '...' expected")
		}
	}
	p.expect(')')
	f.body = p.block()
	f.endLine = p.line
	p.close(tokenEnd, tokenFunction, line)
	p.leave(0)
	p.function = f.parent
	e := p.expression(exprFunction)
	e.function = f
	p.deepen(e, f.depth)
	return e
}
