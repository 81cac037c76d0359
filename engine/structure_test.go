package engine

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// filesWith lists the package's files once for each node in them that matches.
func filesWith(t *testing.T, matches func(ast.Node) bool) (files []string) {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if matches(n) {
				files = append(files, name)
			}
			return true
		})
	}
	return files
}

// About half of the methods are exported, and so are there for good. Behaviour that only some clients have belongs to a
// part of the session, such as clusterSession.
func TestSessionHasFewMethods(t *testing.T) {
	methods := filesWith(t, func(n ast.Node) bool {
		f, ok := n.(*ast.FuncDecl)
		return ok && f.Recv != nil && types.ExprString(f.Recv.List[0].Type) == "*Session"
	})
	if len(methods) == 0 || len(methods) >= 120 {
		t.Errorf("Session has %d methods", len(methods))
	}
}

func TestOnlySuspendAndResumeChangeTheWait(t *testing.T) {
	files := filesWith(t, func(n ast.Node) bool {
		assignment, ok := n.(*ast.AssignStmt)
		return ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
			return strings.HasSuffix(types.ExprString(target), ".suspended")
		})
	})
	if !slices.Equal(files, []string{"session_suspend.go", "session_suspend.go"}) {
		t.Errorf("Session.suspended is assigned in %q", files)
	}
}

func TestInputIsParsedInOnePlace(t *testing.T) {
	files := filesWith(t, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		return ok && strings.HasSuffix(strings.ToLower(types.ExprString(call.Fun)), "parser.next")
	})
	if !slices.Equal(files, []string{"session_requests.go"}) {
		t.Errorf("commands are parsed in %q", files)
	}
}
