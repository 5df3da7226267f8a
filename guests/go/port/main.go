// Command port type-checks a program for WASI, and repairs the packages that do not compile.
//
// It reads a request and writes a response, both as JSON files. It changes no source file: Seaworthy applies the repairs
// with `go build -overlay`. It uses only the standard library. ../README.md describes the repairs.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// roundsMax limits how often packages are checked again because an importer needs their Linux files.
const roundsMax = 50

// request is written by crates/simulate/guest/src/go/port.rs.
type request struct {
	Directory   string   // the working directory of `go`
	Package     string   // the program, as `go build` takes it
	Tests       bool     // whether the package's tests are built
	Tags        string   // the value of -tags
	Environment []string // NAME=VALUE, for `go`
	Overlay     string   // the file for -overlay
	Generated   string   // the import path below which packages may be generated
	Cache       string   // the file that lists the packages that passed earlier checks
}

type response struct {
	Packages  []string          // including those that only repairs import
	Repairs   []repair          `json:",omitempty"`
	Problems  []problem         `json:",omitempty"`
	Generated map[string]string `json:",omitempty"` // sources, by path below request.Generated
}

// repair has the changed and added files of a package.
type repair struct {
	Package string
	Dir     string
	Module  *module
	Files   map[string]string
	Stubs   []string `json:",omitempty"`
}

// problem is a package that could not be repaired.
type problem struct {
	Package    string
	ImportedBy string
	Cause      string // "cgo", "source" (it does not compile for Linux either) or "wasi"
	Errors     []string
}

func main() {
	var asked request
	readJSON(os.Args[1], &asked)
	text, err := json.Marshal(newPorter(&asked).run())
	must(err)
	must(os.WriteFile(os.Args[2], text, 0o600))
}

func readJSON(path string, into any) {
	text, err := os.ReadFile(path)
	must(err)
	must(json.Unmarshal(text, into))
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run checks every package that is not known to compile. Repairs can add packages and ask for more repairs.
func (t *porter) run() response {
	for round := 0; ; round++ {
		pending := slices.DeleteFunc(t.wasi.all(), func(p *pkg) bool { return p.loaded || t.isKnownGood(p) })
		if len(pending) == 0 {
			break
		}
		if round == roundsMax {
			must(fmt.Errorf("the repairs for WASI did not end after %d rounds", roundsMax))
		}
		t.wasi.loadAll(pending)
		t.grantWishes()
	}
	t.saveCache()
	return t.response()
}

func (t *porter) response() response {
	answer := response{Generated: t.sources}
	all := t.wasi.all()
	for _, p := range all {
		answer.Packages = append(answer.Packages, p.path())
		if len(p.changed) > 0 {
			stubs := slices.Sorted(maps.Keys(p.stubs))
			answer.Repairs = append(answer.Repairs, repair{p.path(), p.Dir, p.Module, p.changed, stubs})
		}
		// A package is listed twice if its tests are built.
		isListed := slices.ContainsFunc(answer.Problems, func(it problem) bool { return it.Package == p.path() })
		if p.problem == nil || isListed {
			continue
		}
		p.problem.Package = p.path()
		for _, importer := range all {
			if slices.Contains(importer.imported, p) && importer.path() != p.path()+"_test" {
				p.problem.ImportedBy = importer.path()
			}
		}
		for at, text := range p.problem.Errors {
			p.problem.Errors[at] = strings.ReplaceAll(text, p.Dir+"/", "")
		}
		answer.Problems = append(answer.Problems, *p.problem)
	}
	return answer
}
