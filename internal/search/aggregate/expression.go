package aggregate

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/search/schema"
)

const (
	// An expression has at most expressionBytesMax, and is nested at most depthMax deep.
	expressionBytesMax = 16 << 10
	depthMax           = 128
	// textBytesMax bounds a string that a function makes.
	textBytesMax = 1 << 20
)

// An expression computes a value from a row. It may panic with a failure.
type expression func(row *evaluation) Value

// An evaluation is one row on its way through one expression. An expression may name a long value thousands of times, so the
// meter hears of each operand.
type evaluation struct {
	values []Value
	meter  Meter
	// keptBytes is what the meter has been charged with.
	keptBytes int
	// isStrict is set for the FILTER of an index. As in Redis, a comparison with a missing field is then false, and any other use
	// of the field but exists leaves the document out. Nor is a word less or greater than a number.
	isStrict bool
}

// operand is for a value that is computed with.
func (e *evaluation) operand(v Value) Value {
	if e.isStrict && v.Kind == Missing {
		fail("ERR a field is missing")
	}
	return v
}

// bytesPerWork is about how many bytes a function gets through in one unit of work.
const bytesPerWork = 8

// read counts the work of whatever takes an operand.
func (e *evaluation) read(v Value) Value {
	e.meter.Spend(v.Bytes() / bytesPerWork)
	return v
}

// keep is read for a new value.
func (e *evaluation) keep(v Value) Value {
	e.keptBytes += v.Bytes()
	e.meter.Charge(v.Bytes())
	return e.read(v)
}

// release gives back what has been kept.
func (e *evaluation) release() {
	e.meter.Charge(-e.keptBytes)
	e.keptBytes = 0
}

// A failure is the panic that ends parsing or a run. The exported functions return its error.
type failure struct{ err error }

func fail(format string, args ...any) { panic(failure{schema.Errorf(format, args...)}) }

// catch is deferred, and turns a failure into an error.
func catch(err *error) {
	switch thrown := recover().(type) {
	case nil:
	case failure:
		*err = thrown.err
	default:
		panic(thrown)
	}
}

// A Condition is the FILTER of an index. Immutable.
type Condition struct {
	// Properties are the names that the condition reads. Holds takes their values in this order.
	Properties []string
	expression expression
}

// ParseCondition reads an expression. The error is a reply.
func ParseCondition(text string) (c *Condition, err error) {
	defer catch(&err)
	c = new(Condition)
	c.expression = parseExpression(text, nil, func(name string) int {
		if !slices.Contains(c.Properties, name) {
			c.Properties = append(c.Properties, name)
		}
		return slices.Index(c.Properties, name)
	})
	return c, nil
}

// Holds is false if the expression cannot be computed for the values. It gives up when its operands have more than bytesMax in all.
func (c *Condition) Holds(values []Value, bytesMax int) (holds, isTooLong bool) {
	left := workLeft(bytesMax / bytesPerWork)
	defer func() { isTooLong = left < 0 }()
	defer catch(new(error))
	return c.expression(&evaluation{values: values, meter: &left, isStrict: true}).IsTrue(), false
}

// workLeft is the Meter of a Condition. Bounding the work bounds the memory too.
type workLeft int

func (*workLeft) Charge(int) {}

func (left *workLeft) Spend(work int) {
	if *left -= workLeft(work); *left < 0 {
		fail("ERR the operands are too long")
	}
}

type expressionParser struct {
	text      string
	at, depth int
	params    map[string]string
	column    func(property string) int
}

func parseExpression(text string, params map[string]string, column func(property string) int) expression {
	if len(text) > expressionBytesMax {
		fail("ERR an expression is limited to %d bytes", expressionBytesMax)
	}
	p := &expressionParser{text: text, params: params, column: column}
	e := p.binary(0)
	if p.skipBlanks(); p.at < len(text) {
		p.syntaxError()
	}
	return e
}

func (p *expressionParser) syntaxError() {
	fail("Syntax error at offset %d near '%.32s'", p.at, p.text[p.at:])
}

func (p *expressionParser) skipBlanks() {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
}

func (p *expressionParser) take(sign string) bool {
	p.skipBlanks()
	if !strings.HasPrefix(p.text[p.at:], sign) {
		return false
	}
	p.at += len(sign)
	return true
}

func (p *expressionParser) expect(sign string) {
	if !p.take(sign) {
		p.syntaxError()
	}
}

// An operator stands between two expressions. A higher rank binds more tightly.
type operator struct {
	sign string
	rank int
	join func(a, b expression) expression
}

// notRank is that of the operand of !, and powerRank that of ^, which groups from the right.
const notRank, powerRank = 3, 6

// operators has longer signs before those that they begin with. Immutable.
var operators = []operator{
	{"||", 1, func(a, b expression) expression {
		return func(row *evaluation) Value { return truthOf(a(row).IsTrue() || b(row).IsTrue()) }
	}},
	{"&&", 2, func(a, b expression) expression {
		return func(row *evaluation) Value { return truthOf(a(row).IsTrue() && b(row).IsTrue()) }
	}},
	{"==", 3, comparison(false, true, false)},
	{"!=", 3, comparison(true, false, true)},
	{"<=", 3, comparison(true, true, false)},
	{">=", 3, comparison(false, true, true)},
	{"<", 3, comparison(true, false, false)},
	{">", 3, comparison(false, false, true)},
	{"+", 4, arithmetic(func(x, y float64) float64 { return x + y })},
	{"-", 4, arithmetic(func(x, y float64) float64 { return x - y })},
	{"*", 5, arithmetic(func(x, y float64) float64 { return x * y })},
	{"/", 5, arithmetic(func(x, y float64) float64 { return x / y })},
	{"%", 5, arithmetic(math.Mod)},
	{"^", powerRank, arithmetic(math.Pow)},
}

// arithmetic gives Null if an operand is absent.
func arithmetic(compute func(x, y float64) float64) func(a, b expression) expression {
	return func(a, b expression) expression {
		return func(row *evaluation) Value {
			x, y := row.operand(a(row)), row.operand(b(row))
			if x.IsAbsent() || y.IsAbsent() {
				return null
			}
			return NumberOf(compute(mustBeNumber(x), mustBeNumber(y)))
		}
	}
}

func mustBeNumber(v Value) float64 {
	n, ok := v.AsNumber()
	if isEmpty := v.Kind == String && v.Text == ""; !ok && !isEmpty { // which is 0 in Redis
		fail("Error converting string '%.64s' to number", v.Text)
	}
	return n
}

// comparison is true for the outcomes that are given as true. Beside a number a string is a number, if it spells one. An absent
// value equals only another, and is neither less nor greater than anything.
func comparison(ifLess, ifEqual, ifGreater bool) func(a, b expression) expression {
	return func(a, b expression) expression {
		return func(row *evaluation) Value {
			x, y := a(row), b(row)
			if row.isStrict && min(x.Kind, y.Kind) == Missing {
				return truthOf(false)
			} else if x.IsAbsent() != y.IsAbsent() {
				return truthOf(ifLess && ifGreater)
			}
			if x.Kind != y.Kind && (x.Kind == Number || y.Kind == Number) {
				if x, y = inOneKind(x, y); row.isStrict && x.Kind != Number {
					return truthOf(ifLess && ifGreater)
				}
			}
			order := Compare(x, y, false)
			return truthOf(order < 0 && ifLess || order == 0 && ifEqual || order > 0 && ifGreater)
		}
	}
}

func inOneKind(x, y Value) (_, _ Value) {
	m, isNumber := x.AsNumber()
	if n, isNumberToo := y.AsNumber(); isNumber && isNumberToo {
		return NumberOf(m), NumberOf(n)
	}
	return StringOf(x.String()), StringOf(y.String())
}

// binary reads operands with the operators between them that have at least a rank.
func (p *expressionParser) binary(rank int) expression {
	if p.depth++; p.depth > depthMax {
		fail("ERR the expression is nested more than %d levels deep", depthMax)
	}
	defer func() { p.depth-- }()
	e := p.operand()
	for {
		o := p.operatorAhead()
		if o == nil || o.rank < rank {
			return e
		}
		p.at += len(o.sign)
		e = o.join(e, p.binary(min(o.rank+1, powerRank)))
	}
}

func (p *expressionParser) operatorAhead() *operator {
	p.skipBlanks()
	for i := range operators {
		if strings.HasPrefix(p.text[p.at:], operators[i].sign) {
			return &operators[i]
		}
	}
	return nil
}

func constant(v Value) expression { return func(row *evaluation) Value { return row.read(v) } }

func (p *expressionParser) operand() expression {
	switch {
	case p.take("("):
		e := p.binary(0)
		p.expect(")")
		return e
	case p.take("!"):
		e := p.binary(notRank)
		return func(row *evaluation) Value { return truthOf(!e(row).IsTrue()) }
	case p.take("-"): // as part of a number, so -2^2 is 4
		return arithmetic(func(x, y float64) float64 { return x * y })(constant(NumberOf(-1)), p.binary(powerRank+1))
	case p.take("+"):
		return p.binary(powerRank + 1)
	case p.take("@"):
		column := p.column(p.name())
		return func(row *evaluation) Value { return row.read(row.values[column]) }
	case p.take("$"):
		name := p.name()
		value, known := p.params[name]
		if !known {
			fail("No such parameter `%.64s`", name)
		}
		return constant(StringOf(value))
	case p.take(`"`), p.take("'"):
		return constant(StringOf(p.quoted()))
	case p.at < len(p.text) && (isDigit(p.text[p.at]) || p.text[p.at] == '.'):
		return constant(NumberOf(p.number()))
	}
	switch name := strings.ToLower(p.name()); {
	case p.take("("):
		return p.call(name)
	case name == "null":
		return constant(null)
	case name == "inf":
		return constant(NumberOf(math.Inf(1)))
	default:
		fail("Unknown symbol '%.64s'", name)
		return nil
	}
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// name reads letters, digits, underscores, and any character behind a backslash.
func (p *expressionParser) name() string {
	var name []byte
	for ; p.at < len(p.text); p.at++ {
		if c := p.text[p.at]; c == '\\' && p.at+1 < len(p.text) {
			p.at++
		} else if !isDigit(c) && c != '_' && c < 0x80 && (c|0x20 < 'a' || c|0x20 > 'z') {
			break
		}
		name = append(name, p.text[p.at])
	}
	if name == nil {
		p.syntaxError()
	}
	return string(name)
}

// quoted reads a string behind its opening quote.
func (p *expressionParser) quoted() string {
	var text []byte
	for quote := p.text[p.at-1]; p.at < len(p.text); p.at++ {
		if p.text[p.at] == quote {
			p.at++
			return string(text)
		}
		if p.text[p.at] == '\\' && p.at+1 < len(p.text) {
			p.at++
		}
		text = append(text, p.text[p.at])
	}
	p.syntaxError()
	return ""
}

func (p *expressionParser) number() float64 {
	begin := p.at
	for ; p.at < len(p.text); p.at++ {
		c := p.text[p.at]
		if isSign := (c == '-' || c == '+') && p.text[p.at-1]|0x20 == 'e'; !isDigit(c) && c != '.' && c|0x20 != 'e' && !isSign {
			break
		}
	}
	n, ok := schema.ParseNumber(p.text[begin:p.at])
	if !ok {
		p.at = begin
		p.syntaxError()
	}
	return n
}

// call reads the arguments of a function behind the opening parenthesis.
func (p *expressionParser) call(name string) expression {
	f, known := functions[name]
	if !known && name == "matched_terms" {
		panic(failure{schema.Unsupported("matched_terms")})
	} else if !known {
		fail("Unknown function name '%.64s'", name)
	}
	var args []expression
	for !p.take(")") {
		if len(args) > 0 {
			p.expect(",")
		}
		args = append(args, p.binary(0))
	}
	if len(args) < f.argsMin || len(args) > f.argsMax {
		fail("Function '%s' expects between %d and %d arguments, but got %d", name, f.argsMin, f.argsMax, len(args))
	}
	if name == "case" { // only the chosen branch is computed
		return func(row *evaluation) Value {
			if args[0](row).IsTrue() {
				return args[1](row)
			}
			return args[2](row)
		}
	}
	return func(row *evaluation) Value {
		values := make([]Value, len(args))
		for i, arg := range args {
			if values[i] = arg(row); name != "exists" {
				row.operand(values[i])
			}
		}
		return row.keep(f.compute(values))
	}
}
