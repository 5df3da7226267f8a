//go:build wasip1 && go1.24

package seaworthy

import (
	"encoding/binary"
	"net/http"
	"unsafe"
)

// What the program sends. The numbers are shared with the simulation (crates/simulate/guest/src/frames.rs).
const (
	sendRequest = 1
	sendCancel  = 2
	sendAnswer  = 3
	sendServed  = 4
)

// What the program hears.
const (
	hearIdle   = 0
	hearStart  = 1
	hearHead   = 2
	hearBody   = 3
	hearEnd    = 4
	hearLost   = 5
	hearAsk    = 6
	hearServe  = 7
	hearFailed = 8
)

//go:wasmimport seaworthy send
func send(data unsafe.Pointer, length uint32)

// message is one that is being written: little-endian numbers, and texts after their length.
type message []byte

func (m *message) byte(b byte)     { *m = append(*m, b) }
func (m *message) number(n uint32) { *m = binary.LittleEndian.AppendUint32(*m, n) }
func (m *message) text(s string)   { m.number(uint32(len(s))); *m = append(*m, s...) }

func (m *message) headers(header http.Header) {
	count := uint32(0)
	for _, values := range header {
		count += uint32(len(values))
	}
	m.number(count)
	for name, values := range header {
		for _, value := range values {
			m.text(name)
			m.text(value)
		}
	}
}

func (m message) send() { send(unsafe.Pointer(&m[0]), uint32(len(m))) }

// frame is one that is being read.
type frame struct{ rest []byte }

func (f *frame) number() uint32 {
	n := binary.LittleEndian.Uint32(f.rest)
	f.rest = f.rest[4:]
	return n
}

func (f *frame) text() string {
	n := f.number()
	s := string(f.rest[:n])
	f.rest = f.rest[n:]
	return s
}

func (f *frame) headers() http.Header {
	header := http.Header{}
	for count := f.number(); count > 0; count-- {
		name := f.text()
		header.Add(name, f.text())
	}
	return header
}
