package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
)

var (
	positions = token.NewFileSet()
	// cores limits how many packages are parsed and checked at once.
	cores = make(chan struct{}, runtime.GOMAXPROCS(0))
)

type module struct{ Path, Version, Dir, GoMod, GoVersion string }

const listedFields = "ImportPath,Name,Dir,Standard,GoFiles,IgnoredGoFiles,SFiles,Imports,ImportMap,Module,Error"

// pkg is a package as `go list` describes it, and the result of its check.
type pkg struct {
	ImportPath, Name, Dir                    string
	Standard                                 bool
	GoFiles, IgnoredGoFiles, SFiles, Imports []string
	ImportMap                                map[string]string
	Module                                   *module
	Error                                    *struct{ Err string }

	// wanted lists the Linux files that importers need.
	wanted []string
	result
}

type result struct {
	once     sync.Once
	loaded   bool
	types    *types.Package
	imported []*pkg
	isGood   bool // it compiles without a repair
	isPaused bool // it waits for the next round
	changed  map[string]string
	stubs    map[string]bool
	problem  *problem
}

// path returns the import path without the suffix that marks a package as part of a test.
func (p *pkg) path() string {
	name, _, _ := strings.Cut(p.ImportPath, " ")
	return name
}

// hasNoFiles reports whether build constraints exclude the whole package.
func (p *pkg) hasNoFiles() bool { return len(p.GoFiles) == 0 && len(p.IgnoredGoFiles) > 0 }

// isUnusable reports whether `go list` rejected the package, for example because of an import cycle.
func (p *pkg) isUnusable() bool { return p.Error != nil && !p.hasNoFiles() }

// platform has the packages of a program for one operating system.
type platform struct {
	asked     *request
	target    []string          // GOOS and GOARCH
	flags     []string          // for `go list`
	overlay   map[string]string // replaced files
	check     func(*pkg)        // sets the result of a package
	generated func(path string) *types.Package

	lock     sync.Mutex
	packages map[string]*pkg
}

// list adds the packages that `go list -deps` finds.
func (w *platform) list(arguments ...string) {
	flags := []string{"list", "-e", "-deps", "-buildvcs=false", "-json=" + listedFields, "-tags=" + w.asked.Tags}
	command := exec.Command("go", slices.Concat(flags, w.flags, arguments)...)
	command.Dir, command.Env = w.asked.Directory, slices.Concat(os.Environ(), w.asked.Environment, w.target)
	var said bytes.Buffer
	command.Stderr = &said
	listed, err := command.Output()
	if err != nil {
		must(fmt.Errorf("go list: %w\n%s", err, &said))
	}
	for decoder := json.NewDecoder(bytes.NewReader(listed)); decoder.More(); {
		p := new(pkg)
		must(decoder.Decode(p))
		// Go generates the main package of a test.
		isTestMain := p.Name == "main" && strings.HasSuffix(p.ImportPath, ".test")
		if w.packages[p.ImportPath] == nil && !isTestMain {
			w.packages[p.ImportPath] = p
		}
	}
}

// listProgram lists the program and its dependencies, once. The caller holds the lock.
func (w *platform) listProgram() {
	if w.packages == nil {
		w.packages = map[string]*pkg{}
		w.list(fmt.Sprint("-test=", w.asked.Tests), w.asked.Package)
	}
}

// all returns the packages by import path.
func (w *platform) all() []*pkg {
	w.lock.Lock()
	defer w.lock.Unlock()
	w.listProgram()
	return slices.SortedFunc(maps.Values(w.packages), func(a, b *pkg) int { return strings.Compare(a.ImportPath, b.ImportPath) })
}

// find returns a package, even if the program does not import it on this platform.
func (w *platform) find(importPath string) *pkg {
	w.lock.Lock()
	defer w.lock.Unlock()
	w.listProgram()
	if p := w.packages[importPath]; p != nil {
		return p
	}
	importPath, _, _ = strings.Cut(importPath, " ")
	if w.packages[importPath] == nil {
		w.list(importPath)
	}
	if w.packages[importPath] == nil {
		must(fmt.Errorf("go list did not find the package %s", importPath))
	}
	return w.packages[importPath]
}

// load checks a package, once, and returns its types. They are incomplete if the package has errors.
func (w *platform) load(p *pkg) *types.Package {
	p.once.Do(func() {
		p.types = types.NewPackage(p.path(), path.Base(p.path()))
		p.types.MarkComplete()
		if p.ImportPath == "unsafe" {
			p.types = types.Unsafe
		} else {
			w.check(p)
		}
		p.loaded = true
	})
	return p.types
}

// loadImports loads the packages that `go list` names as imports.
func (w *platform) loadImports(p *pkg) {
	for _, name := range p.Imports {
		p.imported = append(p.imported, w.find(name))
	}
	w.loadAll(p.imported)
}

// loadAll loads packages in parallel. No goroutine outlives the call, so a later round may discard their results.
func (w *platform) loadAll(packages []*pkg) {
	var group sync.WaitGroup
	for _, p := range packages {
		group.Add(1)
		go func() {
			defer group.Done()
			w.load(p)
		}()
	}
	group.Wait()
}

// read returns files of a package by name.
func (w *platform) read(p *pkg, names []string) map[string]string {
	files := map[string]string{}
	for _, name := range names {
		file := filepath.Join(p.Dir, name)
		if replaced, ok := w.overlay[file]; ok {
			file = replaced
		}
		text, err := os.ReadFile(file)
		must(err)
		files[name] = string(text)
	}
	return files
}

// checked is the outcome of one type check.
type checked struct {
	types  *types.Package
	syntax map[string]*ast.File
	errors []types.Error
}

type importer func(path string) *types.Package

func (find importer) Import(path string) (*types.Package, error) { return find(path), nil }

// typeCheck checks files as the package p. It checks function bodies only if info is not nil.
func (w *platform) typeCheck(p *pkg, files map[string]string, info *types.Info, find importer) checked {
	cores <- struct{}{}
	defer func() { <-cores }()
	c := checked{syntax: map[string]*ast.File{}}
	report := func(at token.Pos, text string) {
		c.errors = append(c.errors, types.Error{Fset: positions, Pos: at, Msg: text})
	}
	var ordered []*ast.File
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), files[name], parser.SkipObjectResolution)
		if list, ok := err.(scanner.ErrorList); ok {
			report(file.FileStart+token.Pos(list[0].Pos.Offset), list[0].Msg)
		}
		c.syntax[name], ordered = file, append(ordered, file)
		// The compiler reports this error, but go/types does not.
		if info != nil && len(p.SFiles) == 0 && !bodyElsewhere.MatchString(files[name]) {
			for _, declaration := range file.Decls {
				if function, ok := declaration.(*ast.FuncDecl); ok && function.Body == nil {
					report(function.Pos(), missingBody)
				}
			}
		}
	}
	config := types.Config{
		IgnoreFuncBodies: info == nil,
		Importer:         find,
		Sizes:            types.SizesFor("gc", "wasm"),
		Error:            func(err error) { c.errors = append(c.errors, err.(types.Error)) },
	}
	if p.Module != nil && p.Module.GoVersion != "" {
		config.GoVersion = "go" + p.Module.GoVersion
	}
	c.types, _ = config.Check(p.path(), positions, ordered, info)
	// The linker reports this error.
	if p.Name == "main" && len(ordered) > 0 && c.types.Scope().Lookup("main") == nil && !w.asked.Tests {
		report(ordered[0].Package, "undefined: main")
	}
	return c
}

// importsOf resolves the imports of a package. They must be loaded, because a type check that waits for another one
// would hold a core.
func (w *platform) importsOf(p *pkg) importer {
	return func(path string) *types.Package {
		if generated := w.generated(path); generated != nil {
			return generated
		}
		return w.load(w.resolve(p, path))
	}
}

// resolve returns the package that an import path means in the files of p.
func (w *platform) resolve(p *pkg, path string) *pkg {
	if mapped, ok := p.ImportMap[path]; ok {
		path = mapped
	}
	return w.find(path)
}

// declare checks only the declarations of a package.
func (w *platform) declare(p *pkg) {
	if len(p.GoFiles) > 0 && !p.isUnusable() {
		w.loadImports(p)
		p.types = w.typeCheck(p, w.read(p, p.GoFiles), nil, w.importsOf(p)).types
	}
}
