//go:build wasip1 && go1.24

package seaworthy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// exchange is one request and what has come of its answer.
type exchange struct {
	id      uint32
	request *http.Request
	head    chan *http.Response

	lock   sync.Mutex
	change sync.Cond
	unread bytes.Buffer
	end    error
}

var (
	exchanges = map[uint32]*exchange{}
	lastID    uint32
)

// Packages are initialized once for all runs, before there is a cluster. The first step replaces this function.
func init() {
	http.Simulated = func(*http.Request) (*http.Response, error) {
		return nil, errors.New("Seaworthy cannot send a request while Go packages are initialized; send it from main")
	}
}

// roundTrip sends a request into the simulation, whichever client it comes from, and waits for the head of its answer; the body
// follows as it is read. What a server of this program answers stays within: then it gives neither answer nor error.
func roundTrip(request *http.Request) (*http.Response, error) {
	if isOwn(request.URL) {
		return nil, nil
	}
	var body []byte
	if request.Body != nil {
		var err error
		body, err = io.ReadAll(request.Body)
		request.Body.Close()
		if err != nil {
			return nil, err
		}
	}
	ctx := request.Context()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	lastID++
	e := &exchange{id: lastID, request: request, head: make(chan *http.Response, 1)}
	e.change.L = &e.lock
	exchanges[e.id] = e
	var m message
	m.byte(sendRequest)
	m.number(e.id)
	m.text(request.Method)
	m.text(request.URL.RequestURI())
	header := request.Header.Clone()
	if header == nil {
		header = http.Header{}
	}
	header.Set("Host", request.URL.Host)
	m.headers(header)
	m.text(string(body))
	m.send()
	// Whoever gives up tells the server, as a reset stream does.
	stop := context.AfterFunc(ctx, func() { e.cancel(ctx.Err()) })
	response := <-e.head
	if response == nil {
		stop()
		return nil, e.end
	}
	return response, nil
}

// isOwn tells whether a server of this program is meant.
func isOwn(target *url.URL) bool {
	host, port := target.Hostname(), target.Port()
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return false
	}
	return slices.ContainsFunc(net.Listening(), func(address string) bool { return strings.HasSuffix(address, ":"+port) })
}

// cancel ends an exchange from this side.
func (e *exchange) cancel(why error) {
	if exchanges[e.id] == e {
		delete(exchanges, e.id)
		var m message
		m.byte(sendCancel)
		m.number(e.id)
		m.send()
		e.finish(why)
	}
}

// finish lets readers come to an end: io.EOF is a good one.
func (e *exchange) finish(why error) {
	e.lock.Lock()
	defer e.lock.Unlock()
	if e.end == nil {
		e.end = why
		e.change.Broadcast()
		close(e.head)
	}
}

// Read gives what has come of the body, and waits if that is nothing.
func (e *exchange) Read(into []byte) (int, error) {
	e.lock.Lock()
	defer e.lock.Unlock()
	for e.unread.Len() == 0 {
		if e.end != nil {
			return 0, e.end
		}
		e.change.Wait()
	}
	return e.unread.Read(into)
}

// Close says that no more is read.
func (e *exchange) Close() error {
	e.cancel(http.ErrBodyReadAfterClose)
	return nil
}

// hear takes one frame from the simulation.
func hear(kind byte, f *frame) {
	e := exchanges[f.number()]
	if e == nil {
		// It was given up while its answer was on the way.
		return
	}
	switch kind {
	case hearHead:
		status := int(f.number())
		header := f.headers()
		length := int64(-1)
		if given, err := strconv.ParseInt(header.Get("Content-Length"), 10, 64); err == nil {
			length = given
		}
		e.head <- &http.Response{
			Status:     fmt.Sprintf("%d %s", status, http.StatusText(status)),
			StatusCode: status,
			Proto:      "HTTP/2.0", ProtoMajor: 2,
			Header: header, Body: e, ContentLength: length, Request: e.request,
		}
	case hearBody:
		e.lock.Lock()
		e.unread.Write(f.rest)
		e.change.Broadcast()
		e.lock.Unlock()
	case hearEnd:
		delete(exchanges, e.id)
		e.finish(io.EOF)
	case hearFailed:
		delete(exchanges, e.id)
		e.finish(errors.New(f.text()))
	case hearLost:
		delete(exchanges, e.id)
		e.finish(&net.OpError{Op: "read", Net: "tcp", Err: syscall.ECONNRESET})
	}
}
