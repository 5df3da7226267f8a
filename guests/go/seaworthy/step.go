//go:build wasip1 && go1.24

package seaworthy

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"syscall"
	_ "unsafe" // for go:linkname
)

// programMain is the program's own main function, which a library's start does not call.
//
//go:linkname programMain main.main
func programMain()

// simulation is where frames come from: descriptor 0, which never blocks.
var simulation *os.File

// step lets the program run until it has nothing left to do at this moment.
//
// The simulation says so itself, by a frame that it gives only when every goroutine waits. So between two steps the
// program is at rest, all of it in its memory, and can be copied.
//
//go:wasmexport seaworthy_step
func step() {
	if simulation == nil {
		if err := syscall.SetNonblock(0, true); err != nil {
			panic(err)
		}
		simulation = os.NewFile(0, "simulation")
		http.Simulated = roundTrip
		makeCertificates()
	}
	for {
		var head [5]byte
		must(io.ReadFull(simulation, head[:]))
		rest := make([]byte, binary.LittleEndian.Uint32(head[:4]))
		must(io.ReadFull(simulation, rest))
		switch kind := head[4]; kind {
		case hearIdle:
			return
		case hearStart:
			start(&frame{rest})
		case hearAsk:
			ask((&frame{rest}).text())
		case hearServe:
			serve(&frame{rest})
		default:
			hear(kind, &frame{rest})
		}
	}
}

func must(_ int, err error) {
	if err != nil {
		panic(err)
	}
}

// start begins the program with the arguments and the environment of this run.
func start(f *frame) {
	draws := f.number()
	os.Args = nil
	for count := f.number(); count > 0; count-- {
		os.Args = append(os.Args, f.text())
	}
	for count := f.number(); count > 0; count-- {
		name := f.text()
		must(0, os.Setenv(name, f.text()))
	}
	stir(draws)
	go func() {
		programMain()
		os.Exit(0)
	}()
}

// stir moves both of Go's own sources of random numbers on: that of maps and goroutines, and that of selects. Runs begin
// with copies of one memory and would all be alike otherwise.
func stir(draws uint32) {
	ready := make(chan struct{})
	close(ready)
	for ; draws > 0; draws-- {
		rand.Uint64()
		select {
		case <-ready:
		case <-ready:
		}
	}
}
