package main

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// attemptsMax limits how often one package is changed and checked again.
const attemptsMax = 100

// missingName finds the name, and its package if there is one, in the errors of go/types about undeclared names.
var missingName = regexp.MustCompile(`(?:undefined: |has no field or method |missing method )(?:(\w+)\.)?(\w+)`)

// porter repairs the packages of one program. It takes what WASI lacks from the Linux version of the program.
type porter struct {
	asked       *request
	wasi, linux *platform
	cache       cache
	systems     map[string]func() *types.Package // the generated packages, by import path

	lock    sync.Mutex
	wishes  map[*pkg][]string // the Linux files that importers have asked for in this round
	sources map[string]string // of the generated packages
	isStub  map[types.Object]bool
}

func newPorter(asked *request) *porter {
	var overlay struct{ Replace map[string]string }
	readJSON(asked.Overlay, &overlay)
	t := &porter{asked: asked, wishes: map[*pkg][]string{}, sources: map[string]string{}, isStub: map[types.Object]bool{}}
	t.wasi = &platform{
		asked: asked, target: []string{"GOOS=wasip1", "GOARCH=wasm"}, flags: []string{"-overlay", asked.Overlay},
		overlay: overlay.Replace, check: t.check, generated: t.generated,
	}
	t.linux = &platform{asked: asked, target: []string{"GOOS=linux", "GOARCH=amd64"}}
	t.linux.check, t.linux.generated = t.linux.declare, func(string) *types.Package { return nil }
	t.systems = map[string]func() *types.Package{}
	for _, path := range systemPackages {
		t.systems[t.substitute(path)] = sync.OnceValue(func() *types.Package { return t.generate(path) })
	}
	t.cache.read(asked.Cache)
	return t
}

// check type-checks a package for WASI, and repairs it if necessary.
func (t *porter) check(p *pkg) {
	if p.isUnusable() {
		p.problem = &problem{Cause: "source", Errors: []string{p.Error.Err}}
		return
	}
	// Importers get a generated package instead.
	if slices.Contains(systemPackages, p.path()) && !p.Standard {
		t.wasi.declare(p)
		return
	}
	t.wasi.loadImports(p)
	if p.isPaused = slices.ContainsFunc(p.imported, func(it *pkg) bool { return it.isPaused }); p.isPaused {
		return
	}
	files := t.wasi.read(p, p.GoFiles)
	if t.isKnownGood(p) {
		p.types = t.wasi.typeCheck(p, files, nil, t.wasi.importsOf(p)).types
		return
	}
	importsEmptySystem := slices.ContainsFunc(p.imported, func(it *pkg) bool {
		return it.hasNoFiles() && slices.Contains(systemPackages, it.path())
	})
	if !p.hasNoFiles() && len(p.wanted) == 0 && !importsEmptySystem {
		c := t.wasi.typeCheck(p, files, &types.Info{}, t.wasi.importsOf(p))
		if p.types, p.isGood = c.types, len(c.errors) == 0; p.isGood {
			return
		}
	}
	repaired := maps.Clone(files)
	t.repair(p, repaired)
	maps.DeleteFunc(repaired, func(name, text string) bool { return files[name] == text })
	p.changed = repaired
}

// repair changes the files of a package until they compile. It tries the changes that keep the most behavior first.
func (t *porter) repair(p *pkg, files map[string]string) {
	p.stubs = map[string]bool{}
	linux := t.linux.find(p.ImportPath)
	needed := p.wanted
	if p.hasNoFiles() {
		if needed = linux.GoFiles; len(needed) == 0 {
			p.problem = &problem{Cause: "source", Errors: []string{"build constraints exclude all Go files"}}
			if len(t.cgoFiles(linux)) > 0 {
				p.problem.Cause = "cgo"
			}
			return
		}
	}
	onLinux := sync.OnceValue(func() []types.Error {
		t.linux.load(linux)
		return t.linux.typeCheck(linux, t.linux.read(linux, linux.GoFiles), &types.Info{}, t.linux.importsOf(linux)).errors
	})
	var c checked
	for range attemptsMax {
		addLinuxFiles(files, t.linux.read(linux, needed))
		t.redirectImports(p, files)
		if p.isPaused = slices.ContainsFunc(p.imported, func(it *pkg) bool { return it.isPaused }); p.isPaused {
			return
		}
		info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
		c = t.wasi.typeCheck(p, files, info, t.wasi.importsOf(p))
		if p.types = c.types; len(c.errors) == 0 {
			t.noteStubs(p, files, info)
			return
		}
		if needed = declaring(t.unusedLinuxFiles(p, files), missingNames(c.errors, false)); len(needed) > 0 {
			continue
		}
		if p.isPaused = t.wish(p, c.errors); p.isPaused {
			return
		}
		// The errors probably follow from those of the import, which are reported.
		if slices.ContainsFunc(p.imported, func(it *pkg) bool { return it.problem != nil }) {
			return
		}
		// A stub must not hide a mistake in the source.
		if errors := onLinux(); len(errors) > 0 {
			p.problem = &problem{Cause: t.causeOnLinux(linux, errors), Errors: messages(errors)}
			return
		}
		if !t.insertStubs(p, files, c) {
			break
		}
	}
	p.problem = &problem{Cause: "wasi", Errors: messages(c.errors)}
}

// unusedLinuxFiles returns the files of a package that only Linux uses, except those that are already in files.
func (t *porter) unusedLinuxFiles(p *pkg, files map[string]string) map[string]string {
	linux := t.linux.find(p.ImportPath)
	return t.linux.read(linux, slices.DeleteFunc(slices.Clone(linux.GoFiles), func(name string) bool {
		return slices.Contains(p.GoFiles, name) || files[portedName(name)] != ""
	}))
}

// wish asks for the Linux files of imported packages that declare missing names. It reports whether there are any.
func (t *porter) wish(p *pkg, errors []types.Error) (found bool) {
	names := slices.DeleteFunc(missingNames(errors, true), func(name string) bool { return !ast.IsExported(name) })
	for _, imported := range p.imported {
		if len(names) == 0 || imported.Standard || len(imported.IgnoredGoFiles) == 0 || imported.problem != nil ||
			slices.Contains(systemPackages, imported.path()) {
			continue
		}
		if needed := declaring(t.unusedLinuxFiles(imported, imported.changed), names); len(needed) > 0 {
			t.lock.Lock()
			t.wishes[imported], found = append(t.wishes[imported], needed...), true
			t.lock.Unlock()
		}
	}
	return found
}

// grantWishes ends a round. It discards the results of the packages that get more files, and of their importers.
func (t *porter) grantWishes() {
	if len(t.wishes) == 0 {
		return
	}
	isStale := map[*pkg]bool{}
	var visit func(p *pkg) bool
	visit = func(p *pkg) bool {
		if _, ok := isStale[p]; !ok {
			isStale[p] = false
			isStale[p] = t.wishes[p] != nil || slices.ContainsFunc(p.imported, visit)
		}
		return isStale[p]
	}
	for _, p := range slices.DeleteFunc(t.wasi.all(), func(p *pkg) bool { return !visit(p) }) {
		p.wanted = slices.Compact(slices.Sorted(slices.Values(append(p.wanted, t.wishes[p]...))))
		p.result = result{}
	}
	clear(t.wishes)
	t.cache.keys.Clear()
}

// causeOnLinux returns "cgo" if a missing name is declared in a file that needs cgo, and otherwise "source".
func (t *porter) causeOnLinux(linux *pkg, errors []types.Error) string {
	for _, p := range append([]*pkg{linux}, linux.imported...) {
		if !p.Standard && len(declaring(t.cgoFiles(p), missingNames(errors, true))) > 0 {
			return "cgo"
		}
	}
	return "source"
}

func (t *porter) cgoFiles(linux *pkg) map[string]string {
	files := t.linux.read(linux, linux.IgnoredGoFiles)
	maps.DeleteFunc(files, func(_, text string) bool {
		return !slices.ContainsFunc(parse(text).Imports, func(it *ast.ImportSpec) bool { return importPath(it) == "C" })
	})
	return files
}

// missingNames returns the undeclared names in errors. A qualified name, such as pkg.Name, is returned without its package.
func missingNames(errors []types.Error, withQualified bool) (names []string) {
	for _, err := range errors {
		if found := missingName.FindStringSubmatch(err.Msg); found != nil && (found[1] == "" || withQualified) {
			names = append(names, found[2])
		}
	}
	return names
}

// declaring returns the files that declare one of the names, as a package member or as a method.
func declaring(files map[string]string, names []string) (found []string) {
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, name := range declarations(parse(files[file])) {
			if slices.Contains(names, name.Name) {
				found = append(found, file)
				break
			}
		}
	}
	return found
}

func messages(errors []types.Error) (texts []string) {
	for _, err := range errors {
		texts = append(texts, strings.ReplaceAll(err.Error(), portedSuffix, ""))
	}
	return texts
}
