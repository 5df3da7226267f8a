package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// All edits keep the line numbers, so that a stack trace matches the user's source.

const (
	// portedSuffix follows the name of a Linux file, so that Go no longer takes "_linux" as a build constraint.
	portedSuffix = "_seaworthy"
	// stubImport is the name under which an edited file imports the package that reports stubs.
	stubImport  = "seaworthystub"
	missingBody = "missing function body"
)

var (
	constraint    = regexp.MustCompile(`(?m)^[ \t]*//(go:build|\s*\+build)\s.*$`)
	bodyElsewhere = regexp.MustCompile(`//go:(linkname|wasmimport) `)
)

// edit replaces a part of a file.
type edit struct {
	from, to token.Pos
	text     string
}

// apply makes edits. An edit that lies inside another one is dropped.
func apply(text string, file *ast.File, edits []edit) string {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	var edited strings.Builder
	done := 0
	for _, e := range edits {
		if from, to := int(e.from-file.FileStart), int(e.to-file.FileStart); from >= done {
			edited.WriteString(text[done:from] + e.text + strings.Repeat("\n", strings.Count(text[from:to], "\n")))
			done = to
		}
	}
	return edited.String() + text[done:]
}

// parse ignores syntax errors, which the type check reports.
func parse(text string) *ast.File {
	file, _ := parser.ParseFile(positions, "", text, parser.SkipObjectResolution)
	return file
}

func importPath(spec *ast.ImportSpec) string {
	path, _ := strconv.Unquote(spec.Path.Value)
	return path
}

// declarations returns the names that a file declares. The key of a method is "Type.Method".
func declarations(file *ast.File) map[string]*ast.Ident {
	names := map[string]*ast.Ident{}
	for _, declaration := range file.Decls {
		switch declaration := declaration.(type) {
		case *ast.FuncDecl:
			names[functionName(declaration)] = declaration.Name
		case *ast.GenDecl:
			for _, spec := range declaration.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					names[spec.Name.Name] = spec.Name
				case *ast.ValueSpec:
					for _, name := range spec.Names {
						names[name.Name] = name
					}
				}
			}
		}
	}
	delete(names, "init")
	return names
}

func functionName(function *ast.FuncDecl) string {
	if function.Recv.NumFields() == 0 {
		return function.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "." + function.Name.Name
}

func portedName(name string) string {
	if stem, isTest := strings.CutSuffix(name, "_test.go"); isTest {
		return stem + portedSuffix + "_test.go"
	}
	return strings.TrimSuffix(name, ".go") + portedSuffix + ".go"
}

// addLinuxFiles adds files without their build constraints. If both platforms declare a name, WASI's declaration is used.
func addLinuxFiles(files, added map[string]string) {
	if len(added) == 0 {
		return
	}
	declared := map[string]*ast.Ident{}
	for _, text := range files {
		maps.Copy(declared, declarations(parse(text)))
	}
	for name, text := range added {
		file := parse(text)
		header := text[:max(0, file.Package-file.FileStart)]
		edits := []edit{}
		for _, at := range constraint.FindAllStringIndex(header, -1) {
			// A constraint can also set the language version of its file.
			kept := "//"
			if file.GoVersion != "" && strings.Contains(header[at[0]:at[1]], "go:build") {
				kept = "//go:build " + file.GoVersion
			}
			edits = append(edits, edit{file.FileStart + token.Pos(at[0]), file.FileStart + token.Pos(at[1]), kept})
		}
		for key, identifier := range declarations(file) {
			if declared[key] != nil {
				edits = append(edits, edit{identifier.Pos(), identifier.End(), "_"})
			}
		}
		files[portedName(name)] = apply(text, file, edits)
	}
}

// redirectImports replaces imports of system packages with the generated packages, and loads all imports.
func (t *porter) redirectImports(p *pkg, files map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, _ := parser.ParseFile(positions, "", files[name], parser.ImportsOnly)
		var edits []edit
		for _, spec := range file.Imports {
			path := importPath(spec)
			if slices.Contains(systemPackages, path) {
				path = t.substitute(path)
				edits = append(edits, edit{spec.Path.Pos(), spec.Path.End(), strconv.Quote(path)})
			}
			if t.generated(path) != nil {
				continue
			}
			imported := t.wasi.resolve(p, path)
			t.wasi.load(imported)
			if !slices.Contains(p.imported, imported) {
				p.imported = append(p.imported, imported)
			}
		}
		files[name] = apply(files[name], file, edits)
	}
}

// insertStubs replaces the statements that have errors, and reports whether it changed anything.
func (t *porter) insertStubs(p *pkg, files map[string]string, c checked) (changed bool) {
	// Soft errors, such as an unused variable, often follow from other errors.
	isHard := func(err types.Error) bool { return !err.Soft }
	hasHard := slices.ContainsFunc(c.errors, isHard)
	for name, file := range c.syntax {
		var edits []edit
		text, needsImport := files[name], false
		for _, err := range c.errors {
			if err.Pos < file.FileStart || err.Pos > file.FileEnd || hasHard && err.Soft {
				continue
			}
			if at := slices.IndexFunc(file.Imports, func(it *ast.ImportSpec) bool { return contains(it, err.Pos) }); at >= 0 {
				if spec := file.Imports[at]; err.Soft {
					edits = append(edits, edit{spec.Pos(), spec.Path.Pos(), "_ "})
				}
				continue
			}
			function, statements := enclosing(file, err.Pos)
			place := fmt.Sprintf("%s:%d", strings.ReplaceAll(filepath.Base(name), portedSuffix, ""), positions.Position(err.Pos).Line)
			stub := "a function literal (" + place + ")"
			if function != nil {
				stub = functionName(function) + " (" + place + ")"
			}
			call := fmt.Sprintf("panic(%s.Called(%q))", stubImport, stub+" of "+p.path())
			if err.Msg == missingBody {
				edits = append(edits, edit{function.End(), function.End(), " { " + call + " }"})
				// The directive is an error on a function that has a body. The replacement has the same length.
				text = strings.ReplaceAll(text, "//go:noescape", "// (noescape)")
			} else if len(statements) > 0 {
				// The statements after the stub are unreachable, and may need its variables.
				edits = append(edits, edit{statements[0].Pos(), statements[len(statements)-1].End(), keepUsed(c.types, statements) + call})
			} else {
				continue
			}
			needsImport = true
		}
		if needsImport && !strings.Contains(text, "import "+stubImport) {
			edits = append(edits, edit{file.Name.End(), file.Name.End(), fmt.Sprintf("; import %s %q", stubImport, t.stubPackage())})
		}
		if len(edits) > 0 {
			files[name], changed = apply(text, file, slices.Compact(edits)), true
		}
	}
	return changed
}

func contains(node ast.Node, at token.Pos) bool { return node.Pos() <= at && at < node.End() }

// enclosing returns the function at a position, and the innermost statement there with the rest of its block.
func enclosing(file *ast.File, at token.Pos) (function *ast.FuncDecl, statements []ast.Stmt) {
	ast.Inspect(file, func(node ast.Node) bool {
		if node == nil || !contains(node, at) {
			return false
		}
		var block []ast.Stmt
		switch node := node.(type) {
		case *ast.FuncDecl:
			function = node
		case *ast.BlockStmt:
			block = node.List
		case *ast.CaseClause:
			block = node.Body
		case *ast.CommClause:
			block = node.Body
		}
		for index, statement := range block {
			switch statement.(type) {
			case *ast.CaseClause, *ast.CommClause:
			default:
				if contains(statement, at) {
					statements = block[index:]
				}
			}
		}
		return true
	})
	return function, statements
}

// keepUsed returns code that uses the local variables of statements that are removed, because Go rejects unused variables.
func keepUsed(of *types.Package, statements []ast.Stmt) string {
	at, uses := statements[0].Pos(), map[string]bool{}
	scope := of.Scope().Innermost(at)
	for _, statement := range statements {
		ast.Inspect(statement, func(node ast.Node) bool {
			if name, ok := node.(*ast.Ident); ok && scope != nil {
				_, found := scope.LookupParent(name.Name, at)
				if _, ok := found.(*types.Var); ok && found.Pkg() == of && found.Parent() != of.Scope() {
					uses["_ = "+name.Name+"; "] = true
				}
			}
			return true
		})
	}
	return strings.Join(slices.Sorted(maps.Keys(uses)), "")
}

// noteStubs records the stubs that a repaired package can call.
func (t *porter) noteStubs(p *pkg, files map[string]string, info *types.Info) {
	t.lock.Lock()
	defer t.lock.Unlock()
	for _, used := range info.Uses {
		if t.isStub[used] {
			p.stubs[used.Pkg().Name()+"."+used.Name()] = true
		}
	}
	inserted := regexp.MustCompile(stubImport + `\.Called\("(.*?) of `)
	for _, text := range files {
		for _, found := range inserted.FindAllStringSubmatch(text, -1) {
			p.stubs[found[1]] = true
		}
	}
}
