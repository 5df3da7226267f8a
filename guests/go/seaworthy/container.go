//go:build wasip1 && go1.24

package seaworthy

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"
)

// What the simulation asks of a program that plays a container (crates/simulate/guest/src/frames.rs).
const (
	callAccept = 0
	callTCP    = 1
	callHTTP   = 2
	callExec   = 3
)

// execPath is where a program handles the commands that are run in its container.
const execPath = "/seaworthy/exec"

// The calls arrive as the body of exchange 0, a number that no request has.
func init() {
	calls := &exchange{head: make(chan *http.Response)}
	calls.change.L = &calls.lock
	exchanges[0] = calls

	go func() {
		for {
			var length uint32
			must(0, binary.Read(calls, binary.LittleEndian, &length))
			call := make([]byte, length)
			must(io.ReadFull(calls, call))
			go answerCall(&frame{call})
		}
	}()

	http.HandleFunc("/seaworthy/timers", listTimers)
}

func answerCall(f *frame) {
	kind, id, port := f.number(), f.number(), f.number()
	var words []string
	for count := f.number(); count > 0; count-- {
		words = append(words, f.text())
	}

	// Status 0 means that there was no response.
	status, text := 0, ""
	switch kind {
	case callAccept:
		if accept(id, port, words[0]) {
			return
		}
	case callTCP:
		if connection, err := dialServer(port, "127.0.0.1"); err == nil {
			connection.Close()
			status = http.StatusOK
		}
	case callHTTP:
		status = probe(port, words[0], words[1:])
	case callExec:
		result := recorder{header: http.Header{}, code: http.StatusOK}
		target := &url.URL{Path: execPath, RawQuery: url.Values{"command": words}.Encode()}
		request := &http.Request{Method: "POST", URL: target, Header: http.Header{}, Body: http.NoBody}
		// A handler for all paths is meant for the program's HTTP clients.
		if handler, pattern := http.DefaultServeMux.Handler(request); strings.HasSuffix(pattern, execPath) {
			handler.ServeHTTP(&result, request)
			status, text = result.code, result.body.String()
		}
	}

	var m message
	m.byte(sendServed)
	m.number(id)
	m.number(uint32(status))
	m.text(strings.ToValidUTF8(text, "\uFFFD"))
	m.send()
}

// accept passes a connection from the cluster to the program's server on a port, and tells whether it has one.
func accept(id, port uint32, from string) bool {
	local, err := dialServer(port, from)
	if err != nil {
		return false
	}

	response, err := open(context.Background(), "/accept", strconv.FormatUint(uint64(id), 10))
	if err != nil {
		local.Close()
		return true
	}
	relay(local, response.Body.(*exchange))
	return true
}

// probe returns the status of a GET request. The headers alternate between names and values.
func probe(port uint32, target string, headers []string) int {
	request, err := http.NewRequest("GET", target, nil)
	if err != nil {
		return 0
	}
	for ; len(headers) >= 2; headers = headers[2:] {
		request.Header.Add(headers[0], headers[1])
	}

	var connection net.Conn
	if connection, err = dialServer(port, "127.0.0.1"); err != nil {
		return 0
	}
	defer connection.Close()
	if request.URL.Scheme == "https" {
		// The kubelet does not verify the certificate either.
		connection = tls.Client(connection, &tls.Config{InsecureSkipVerify: true})
	}

	if request.Write(connection) != nil {
		return 0
	}
	var version string
	var status int
	fmt.Fscan(connection, &version, &status)
	return status
}

// listTimers writes when each timer of the program is due, in nanoseconds on its monotonic clock.
func listTimers(out http.ResponseWriter, _ *http.Request) {
	due := make([]int64, 4096)
	for _, when := range due[:runtime.SimulatedTimers(due)] {
		fmt.Fprintln(out, when)
	}
}
