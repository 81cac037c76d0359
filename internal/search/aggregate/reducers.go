package aggregate

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"hyperkv/internal/search/schema"
)

// A reducer computes one value of one group.
type reducer struct {
	add    func(row []Value)
	result func() Value
}

// A reducerCall is a REDUCE of a GROUPBY.
type reducerCall struct {
	function, name string
	args           []string

	begin func(c *reducerCall, meter Meter) reducer
	// column is that of the property. FIRST_VALUE orders by another, unless that is -1.
	column, by int
	descending bool
	// number is the quantile, or the size of a sample.
	number float64
}

// reducers are the functions of REDUCE, with the least number of their arguments. Immutable.
var reducers = map[string]struct {
	args  int
	begin func(c *reducerCall, meter Meter) reducer
}{
	"COUNT": {0, count}, "SUM": {1, sumOr(NumberOf(math.NaN()))}, "AVG": {1, average}, "STDDEV": {1, deviation}, "MIN": {1, extreme(1)}, "MAX": {1, extreme(-1)},
	"COUNT_DISTINCT": {1, distinct}, "COUNT_DISTINCTISH": {1, distinct}, "TOLIST": {1, distinct},
	"QUANTILE": {2, quantile}, "RANDOM_SAMPLE": {2, sample}, "FIRST_VALUE": {1, first},
}

func readReducer(a *schema.Args) *reducerCall {
	c := &reducerCall{function: strings.ToUpper(a.Text()), args: a.Counted(), by: -1}
	if a.Is("AS") {
		c.name = a.Text()
	} else {
		c.name = strings.ToLower("__generated_alias" + c.function + strings.ReplaceAll(strings.Join(c.args, ","), "@", ""))
	}
	return c
}

// sampleSizeMax is that of Redis.
const sampleSizeMax = 1000

func (c *reducerCall) resolve(p *Plan) {
	known, exists := reducers[c.function]
	if !exists {
		fail("No such reducer: %.64s", c.function)
	}
	a := &schema.Args{Rest: c.args}
	if c.begin = known.begin; len(c.args) < known.args {
		fail("Missing arguments for %s", c.function)
	} else if known.args > 0 {
		c.column = p.property(a.Text())
	}
	switch {
	case c.function == "QUANTILE":
		if c.number = a.Float(0, 1); a.More() {
			a.Int(1, math.MaxInt32) // the resolution of Redis' estimate
		}
	case c.function == "RANDOM_SAMPLE":
		c.number = float64(a.Int(0, sampleSizeMax))
	case c.function == "FIRST_VALUE" && a.Is("BY") && len(c.args) > 2:
		c.by = p.property(a.Text())
		c.descending = !a.Is("ASC") && a.Is("DESC")
	}
	if a.Err != nil || len(a.Rest) > 0 || c.function == "FIRST_VALUE" && len(c.args) == 2 {
		fail("Bad arguments for %s", c.function)
	}
}

// work is about what it takes to add a row.
func (c *reducerCall) work(row []Value) int {
	bytes := valueBytes
	if len(c.args) > 0 {
		bytes = row[c.column].Bytes()
	}
	if c.by >= 0 {
		bytes += row[c.by].Bytes()
	}
	return bytes / bytesPerWork
}

// ofNumbers is a reducer that passes over values that are no numbers.
func (c *reducerCall) ofNumbers(add func(float64), result func() float64) reducer {
	return reducer{
		func(row []Value) {
			if n, ok := row[c.column].AsNumber(); ok {
				add(n)
			}
		},
		func() Value { return NumberOf(result()) },
	}
}

func count(*reducerCall, Meter) reducer {
	n := 0.0
	return reducer{func([]Value) { n++ }, func() Value { return NumberOf(n) }}
}

// sumOr is a sum that has some other result if there are no numbers.
func sumOr(none Value) func(*reducerCall, Meter) reducer {
	return func(c *reducerCall, _ Meter) reducer {
		total, hasNumber := 0.0, false
		r := c.ofNumbers(func(n float64) { total, hasNumber = total+n, true }, nil)
		return reducer{r.add, func() Value {
			if !hasNumber {
				return none
			}
			return NumberOf(total)
		}}
	}
}

func average(c *reducerCall, _ Meter) reducer {
	total, count := 0.0, 0.0
	return c.ofNumbers(func(n float64) { total, count = total+n, count+1 }, func() float64 { return total / count })
}

// deviation is that of a sample, by Welford's method.
func deviation(c *reducerCall, _ Meter) reducer {
	count, mean, squares := 0.0, 0.0, 0.0
	return c.ofNumbers(func(n float64) {
		count++
		before := n - mean
		mean += before / count
		squares += before * (n - mean)
	}, func() float64 { return math.Sqrt(squares / max(count-1, 1)) })
}

// extreme is the minimum for the sign 1, and the maximum for -1.
func extreme(sign float64) func(*reducerCall, Meter) reducer {
	return func(c *reducerCall, _ Meter) reducer {
		least := math.Inf(1)
		return c.ofNumbers(func(n float64) { least = min(least, sign*n) }, func() float64 { return sign * least })
	}
}

// quantile is exact.
func quantile(c *reducerCall, meter Meter) reducer {
	var all []float64
	return c.ofNumbers(func(n float64) {
		meter.Charge(16)
		all = append(all, n)
	}, func() float64 {
		if len(all) == 0 {
			return math.NaN()
		}
		slices.Sort(all)
		return all[max(int(math.Ceil(c.number*float64(len(all))))-1, 0)]
	})
}

// distinct counts the different values exactly, or lists them in their order. TOLIST takes the elements of a list one by one.
func distinct(c *reducerCall, meter Meter) reducer {
	seen, isList := map[string]bool{}, c.function == "TOLIST"
	var values []Value
	var identity []byte
	add := func(v Value) {
		if identity = v.appendIdentity(identity[:0]); v.IsAbsent() || seen[string(identity)] {
			return
		}
		meter.Charge(2*len(identity) + valueBytes)
		if seen[string(identity)] = true; isList {
			values = append(values, v)
		}
	}
	return reducer{func(row []Value) {
		v := row[c.column]
		if !isList || v.Kind != List {
			add(v)
			return
		}
		for _, element := range v.List {
			add(element)
		}
	}, func() Value {
		if !isList {
			return NumberOf(float64(len(seen)))
		}
		slices.SortFunc(values, func(a, b Value) int { return Compare(a, b, false) })
		return Value{Kind: List, List: values}
	}}
}

// sample keeps a reservoir.
func sample(c *reducerCall, meter Meter) reducer {
	var kept []Value
	seen := 0
	return reducer{func(row []Value) {
		v := row[c.column]
		if v.IsAbsent() {
			return
		}
		if seen++; len(kept) < int(c.number) {
			meter.Charge(v.Bytes())
			kept = append(kept, v)
		} else if at := rand.IntN(seen); at < len(kept) {
			meter.Charge(v.Bytes() - kept[at].Bytes())
			kept[at] = v
		}
	}, func() Value { return Value{Kind: List, List: kept} }}
}

func first(c *reducerCall, meter Meter) reducer {
	var value, by Value
	return reducer{func(row []Value) {
		if value.Kind != Missing && (c.by < 0 || Compare(row[c.by], by, c.descending) >= 0) {
			return
		}
		before := value.Bytes() + by.Bytes()
		if value = row[c.column]; c.by >= 0 {
			by = row[c.by]
		}
		value.Kind = max(value.Kind, Null)
		meter.Charge(value.Bytes() + by.Bytes() - before)
	}, func() Value { return value }}
}
