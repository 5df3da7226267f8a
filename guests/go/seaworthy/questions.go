//go:build wasip1 && go1.24

package seaworthy

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// self asks the servers of this program. They do not leave it, so a certificate proves nothing.
var self = &http.Client{Transport: &http.Transport{
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		// Whoever listens on all addresses stands under one of them.
		_, port, _ := net.SplitHostPort(address)
		for _, listening := range net.Listening() {
			if strings.HasSuffix(listening, ":"+port) {
				address = listening
			}
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	},
}}

// serve has the program answer a webhook's question, and says when it has.
func serve(f *frame) {
	id, port, target, body := f.number(), f.number(), f.text(), f.text()
	go func() {
		status, answer := post("https://127.0.0.1:"+strconv.Itoa(int(port))+target, body)
		var m message
		m.byte(sendServed)
		m.number(id)
		m.number(uint32(status))
		m.text(answer)
		m.send()
	}()
}

// post gives the status and the body of an answer; status 0 is none at all, with the reason.
func post(target, body string) (int, string) {
	response, err := self.Post(target, "application/json", strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(answer)
}

// recorder keeps what a handler writes.
type recorder struct {
	header http.Header
	code   int
	body   bytes.Buffer
}

func (r *recorder) Header() http.Header             { return r.header }
func (r *recorder) Write(bytes []byte) (int, error) { return r.body.Write(bytes) }
func (r *recorder) WriteHeader(code int)            { r.code = code }

// ask looks for what the program has at a path: where Go's library has handlers, then at each server of the program.
func ask(path string) {
	for _, path := range []string{path, "/seaworthy" + path} {
		found := recorder{header: http.Header{}, code: http.StatusOK}
		http.DefaultServeMux.ServeHTTP(&found, &http.Request{Method: "GET", URL: &url.URL{Path: path}, Header: http.Header{}})
		if found.code == http.StatusOK {
			answer(found.body.String())
			return
		}
	}
	addresses := net.Listening()
	slices.Sort(addresses)
	go func() {
		for _, address := range addresses {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			request, _ := http.NewRequestWithContext(ctx, "GET", "http://"+address+path, nil)
			response, err := self.Do(request)
			if err != nil {
				continue
			}
			text, err := io.ReadAll(response.Body)
			response.Body.Close()
			if err == nil && response.StatusCode == http.StatusOK {
				answer(string(text))
				return
			}
		}
	}()
}

func answer(text string) {
	var m message
	m.byte(sendAnswer)
	m.number(0)
	m.text(text)
	m.send()
}
