package query

import (
	"strings"
	"testing"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

var index, _ = schema.Parse(strings.Fields("SCHEMA t TEXT u TEXT g TAG INDEXMISSING m.c TAG n NUMERIC p GEO v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"))

func parse(queryText string, dialect int) (*Query, error) {
	return Parse(index, queryText, Options{Dialect: dialect, Language: text.English, Verbatim: true, Slop: AnySlop,
		Params: map[string]string{"w": "Two words", "x": "7", "v": "ab"}})
}

func TestTrees(t *testing.T) {
	f := func(dialect int, queryText, want string) {
		t.Helper()
		q, err := parse(queryText, dialect)
		got := ""
		if err == nil {
			got = strings.Join(strings.Fields(q.Explain(index)), " ")
		}
		if err != nil && !strings.HasPrefix(err.Error(), want) || err == nil && got != want {
			t.Errorf("%s in dialect %d:\n got %s%v\nwant %s", queryText, dialect, got, err, want)
		}
	}
	f(2, "x y | z", "UNION { INTERSECT { x y } z }")
	f(1, "x y | z", "UNION { INTERSECT { x y } z }")
	f(2, "(x) y | z", "UNION { INTERSECT { x y } z }")
	f(1, "(x) y | z", "INTERSECT { x UNION { y z } }")
	f(2, "-x y", "INTERSECT { NOT{ x } y }")
	f(1, "-x y", "NOT{ INTERSECT { x y } }")
	f(1, "-x -y", "INTERSECT { NOT{ x } NOT{ y } }")
	f(2, "@t:x|y z", "UNION { @t:x INTERSECT { y z } }")
	f(1, "@t:x|y z", "UNION { @t:x INTERSECT { @t:y @t:z } }")
	f(2, "@t|u:(x) the", "@t|u:x")
	f(2, `"The X, y" 'z'`, "INTERSECT { EXACT { x y } z }")
	f(2, "(x y)=>{$slop:$x; $inorder:true;}", "INTERSECT { x y } => { $slop: 7; $inorder: true; }")
	f(2, `X* *y *z* w'a?b*' %%c%% a\-b`, "INTERSECT { PREFIX{x*} SUFFIX{*y} INFIX{*z*} WILDCARD{a?b*} FUZZY{c} a-b }")
	f(2, "“x” l’hô* 1.5", "INTERSECT { x INTERSECT { l PREFIX{hô*} } 1.5 }")
	f(2, "東京都 | 京 | a手机*", "UNION { EXACT { 東京 京都 } PREFIX{京*} 手机 }")
	f(2, `"東京 x 大"`, "EXACT { 東京 京 x PREFIX{大*} }")
	f(2, "%CAFE\u0301% —", "FUZZY{café}")
	f(1, "*=>[KNN 1 @v $v]", "Syntax error: KNN needs DIALECT 2")
	f(2, "$w", "INTERSECT { two words }")
	f(2, `@g:{ A\|b | c d | e@f.g | "h}" | $w | i-j* | k\* }`, "TAG:@g { a|b c d e@f.g h} two words PREFIX{i-j*} k* }")
	f(2, "@n:[-$x inf] @n<=-1.5e1", "INTERSECT { NUMERIC {-7.000000 <= @n <= +Inf} NUMERIC {-Inf <= @n <= -15.000000} }")
	f(2, "@m.c:({x}|{y})", "UNION { TAG:@m.c { x } TAG:@m.c { y } }")
	f(2, "@n:[2 1]", "<empty>")
	f(2, "((*))", "<WILDCARD>")
	f(2, "the", "<empty>")
	f(2, "-ismissing(@g)", "NOT{ ISMISSING{g} }")
	f(2, "(x)=>[KNN $x @v $v EF_RUNTIME 9]=>{$YIELD_DISTANCE_AS: d}", "VECTOR { x } => {K=7 nearest vectors in vector index associated with field @v, yields distance as `d`}")
	f(1, "@none:{x}", "<empty>")
	f(2, "@none:{x}", "Unknown field at offset 0 near none")
	f(2, "@n:{x}", "Expected a TAG field")
	f(2, "x (y", "Syntax error at offset 4 near y")
	f(2, "@g:{x", "Syntax error")
	f(2, "@g:{}", "Syntax error")
	f(2, "@t:''", "Use `INDEXEMPTY`")
	f(2, "ismissing(@n)", "'ismissing' requires")
	f(2, "$none", "No such parameter `none`")
	f(1, "$w", "Syntax error: parameters need DIALECT 2")
	f(2, "*=>[KNN 1 @v $w]", "Error parsing vector similarity query: query vector blob size (9)")
	f(2, "*=>[KNN 1 @v $v AS n]", "Property `n` already exists in schema")
	f(2, "@p:[0 90 1 km]", "Invalid GeoFilter lat/lon")
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{`(@g:{a\-b|c*} @n:[(3 +inf] -@t:"z")=>[KNN 10 @v $v AS d]`, "@v:[VECTOR_RANGE $x $v]=>{$YIELD_DISTANCE_AS: d}",
		"~%a% w'*b?' @p:[1 2 3 km] @n!=4 ismissing(@g)", `@g:{\`, "*", "@t|u:(a|*b*)"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, queryText string) {
		for dialect := 1; dialect <= 2; dialect++ {
			if q, err := parse(queryText, dialect); err == nil && q.Explain(index) == "" || err != nil && strings.ContainsAny(err.Error(), "\r\n") {
				t.Errorf("dialect %d: %v", dialect, err)
			}
		}
	})
}
