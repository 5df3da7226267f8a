package main

import (
	"fmt"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// systemPackages are replaced with generated packages, which have the declarations that they have on Linux.
var systemPackages = []string{"syscall", "golang.org/x/sys/unix"}

// answers are the system calls whose result in the simulation is known, by the start of their names. The last result of
// each is named err.
var answers = []struct {
	name *regexp.Regexp
	code string
}{
	// No file is a terminal or a device: ioctl(2).
	{regexp.MustCompile(`^Ioctl`), "err = wasi.ENOTTY; return"},
	{regexp.MustCompile(`^(Raw)?Syscall6?$`), "if p0 == SYS_IOCTL { err = wasi.ENOTTY; return }"},
	// No other process uses the program's files, so a lock is always free: flock(2).
	{regexp.MustCompile(`^Flock$`), "return"},
}

// numberOffset is added to the error numbers and signals that WASI lacks, so that they differ from WASI's own.
const numberOffset = 128

var word = regexp.MustCompile(`\w+`)

// substitute returns the import path of the package that replaces a system package.
func (t *porter) substitute(system string) string { return t.asked.Generated + "/" + path.Base(system) }

// stubPackage returns the import path of ../seaworthy/stub.
func (t *porter) stubPackage() string { return t.asked.Generated + "/stub" }

// generated returns a generated package, or nil if the path is that of another package.
func (t *porter) generated(path string) *types.Package {
	if generate := t.systems[path]; generate != nil {
		return generate()
	}
	return nil
}

// generator writes the replacement of one system package.
type generator struct {
	linux   *types.Package
	wasi    *types.Scope      // of WASI's package syscall
	imports map[string]string // names by path
	syscall string            // the import path of the generated package syscall
	stubs   []string
}

// generate writes and checks the replacement of a system package.
func (t *porter) generate(system string) *types.Package {
	g := generator{
		linux:   t.linux.load(t.linux.find(system)),
		wasi:    t.wasi.load(t.wasi.find("syscall")).Scope(),
		imports: map[string]string{"syscall": "wasi", t.stubPackage(): "stub"},
		syscall: t.substitute("syscall"),
	}
	names := g.linux.Scope().Names()
	if system == "syscall" {
		names = append(names, g.wasi.Names()...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name[0] < 'A' || name[0] > 'Z' })
	declared := map[string]string{}
	for ; len(names) > 0; names = names[1:] {
		if _, ok := declared[names[0]]; ok {
			continue
		}
		declared[names[0]] = g.declare(names[0])
		// Exported declarations can use unexported types.
		for _, used := range word.FindAllString(declared[names[0]], -1) {
			if _, ok := g.linux.Scope().Lookup(used).(*types.TypeName); ok {
				names = append(names, used)
			}
		}
	}
	var source strings.Builder
	fmt.Fprintf(&source, "//go:build go1.24\n\npackage %s\n\n", path.Base(system))
	for _, imported := range slices.Sorted(maps.Keys(g.imports)) {
		fmt.Fprintf(&source, "import %s %q\n", g.imports[imported], imported)
		if t.generated(imported) == nil {
			t.wasi.load(t.wasi.find(imported))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		source.WriteString(declared[name] + "\n")
	}
	p, file := &pkg{ImportPath: t.substitute(system)}, path.Base(system)+"/linux.go"
	c := t.wasi.typeCheck(p, map[string]string{file: source.String()}, &types.Info{}, t.wasi.importsOf(p))
	if len(c.errors) > 0 {
		must(fmt.Errorf("cannot generate stubs for %s: %w", system, c.errors[0]))
	}
	t.lock.Lock()
	defer t.lock.Unlock()
	t.sources[file] = source.String()
	for _, name := range g.stubs {
		t.isStub[c.types.Scope().Lookup(name)] = true
	}
	return c.types
}

// declare returns the declaration of a name. What WASI has under the same name is used if it fits.
func (g *generator) declare(name string) string {
	linux, wasi := g.linux.Scope().Lookup(name), g.wasi.Lookup(name)
	if wasi != nil && wasi.Exported() && (g.linux.Path() == "syscall" || fits(wasi, linux)) {
		keyword := "var"
		switch wasi.(type) {
		case *types.Const:
			keyword = "const"
		case *types.TypeName:
			keyword = "type"
		}
		return fmt.Sprintf("%s %s = wasi.%[2]s", keyword, name)
	}
	switch linux := linux.(type) {
	case *types.Const:
		value, kind := linux.Val().ExactString(), g.typeText(linux.Type())
		if strings.HasPrefix(kind, "untyped ") {
			return fmt.Sprintf("const %s = %s", name, value)
		}
		if strings.HasSuffix(kind, "Errno") || strings.HasSuffix(kind, "Signal") {
			value += fmt.Sprint(" + ", numberOffset)
		}
		return fmt.Sprintf("const %s %s = %s", name, kind, value)
	case *types.Func:
		return g.function("", linux)
	case *types.TypeName:
		named, ok := linux.Type().(*types.Named)
		if !ok || linux.IsAlias() {
			return fmt.Sprintf("type %s = %s", name, g.typeText(types.Unalias(linux.Type())))
		}
		text := fmt.Sprintf("type %s %s", name, g.typeText(named.Underlying()))
		for method := range named.Methods() {
			text += "\n" + g.function("("+g.typeText(method.Signature().Recv().Type())+") ", method)
		}
		return text
	default:
		return fmt.Sprintf("var %s %s", name, g.typeText(linux.Type()))
	}
}

// fits reports whether a member of WASI's package syscall can stand for a member of golang.org/x/sys/unix.
func fits(wasi, linux types.Object) bool {
	switch linux := linux.(type) {
	case *types.Const:
		_, ok := wasi.(*types.Const)
		return ok && wasi.Type().String() == linux.Type().String()
	case *types.Func:
		function, ok := wasi.(*types.Func)
		return ok && unnamed(function.Signature()) == unnamed(linux.Signature())
	case *types.Var:
		return wasi.Type().String() == linux.Type().String() || wasi.Type() == types.Typ[types.UntypedInt]
	}
	return false
}

// unnamed returns a signature without the names of its parameters.
func unnamed(signature *types.Signature) (text string) {
	for _, list := range []*types.Tuple{signature.Params(), signature.Results()} {
		for variable := range list.Variables() {
			text += variable.Type().String() + ","
		}
		text += ";"
	}
	return text
}

// function returns a stub.
func (g *generator) function(receiver string, function *types.Func) string {
	signature := function.Signature()
	var parameters, results []string
	for at := range signature.Params().Len() {
		kind := g.typeText(signature.Params().At(at).Type())
		if signature.Variadic() && at == signature.Params().Len()-1 {
			kind = "..." + strings.TrimPrefix(kind, "[]")
		}
		parameters = append(parameters, fmt.Sprintf("p%d %s", at, kind))
	}
	canFail := false
	for at := range signature.Results().Len() {
		name, kind := "_ ", g.typeText(signature.Results().At(at).Type())
		if at == signature.Results().Len()-1 && (kind == "error" || strings.HasSuffix(kind, "Errno")) {
			name, canFail = "err ", true
		}
		results = append(results, name+kind)
	}
	name, body := strings.NewReplacer("(", "", "*", "", ") ", ".").Replace(g.linux.Name()+"."+receiver+function.Name()), ""
	if canFail {
		for _, answer := range answers {
			if receiver == "" && answer.name.MatchString(function.Name()) {
				body = answer.code + "\n"
			}
		}
	}
	if !strings.HasSuffix(body, "return\n") {
		if canFail {
			body += fmt.Sprintf("if stub.Initializing(%q) { err = wasi.ENOSYS; return }\n", name)
		}
		body += fmt.Sprintf("panic(stub.Called(%q))\n", name)
		if receiver == "" {
			g.stubs = append(g.stubs, function.Name())
		}
	}
	var generic []string
	for parameter := range signature.TypeParams().TypeParams() {
		generic = append(generic, parameter.String()+" "+g.typeText(parameter.Constraint()))
	}
	head := function.Name()
	if generic != nil {
		head += "[" + strings.Join(generic, ", ") + "]"
	}
	return fmt.Sprintf("func %s%s(%s) (%s) {\n%s}", receiver, head, strings.Join(parameters, ", "), strings.Join(results, ", "), body)
}

// typeText returns a type as the generated package writes it, and notes the imports that it needs.
func (g *generator) typeText(kind types.Type) string {
	return types.TypeString(kind, func(of *types.Package) string {
		if of == g.linux {
			return ""
		}
		imported := of.Path()
		if imported == "syscall" {
			imported = g.syscall
		}
		g.imports[imported] = of.Name()
		return of.Name()
	})
}
