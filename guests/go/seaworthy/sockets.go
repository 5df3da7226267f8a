//go:build wasip1 && go1.24

package seaworthy

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// A TCP connection is a request to the host "seaworthy", whose response body is what the peer sends. The program holds one
// end of a connection in Go's fake network, and this file copies between the other end and the simulation
// (crates/simulate/guest/src/sockets.rs).

// sendData carries bytes for the peer of a connection. No bytes mean that the program has finished writing.
const sendData = 5

// fakeNetwork is locked while it has a temporary listener, which must not be taken for a server of the program.
var fakeNetwork sync.Mutex

// withinProgram marks the context of a dial that must stay in Go's fake network.
type withinProgram struct{}

func init() {
	net.SimulatedDial = dial
	net.SimulatedLookup = func(ctx context.Context, name string) []string {
		return strings.Fields(query(ctx, "/lookup", name))
	}
	http.Direct = isDirect
}

// isDirect tells whether an HTTP request needs a TCP connection, because a program plays the pod that it is for.
func isDirect(request *http.Request) bool {
	host := request.URL.Hostname()
	if host == "" || strings.HasPrefix(host, "kubernetes.default") || isOwn(request.URL) {
		return false
	}
	return query(request.Context(), "/played", host) == "true"
}

// open sends a request to the simulation itself. The context applies only until the response begins.
func open(ctx context.Context, path, argument string) (*http.Response, error) {
	lasting, cancel := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, cancel)()

	request, err := http.NewRequestWithContext(lasting, "POST", "http://seaworthy"+path, strings.NewReader(argument))
	if err != nil {
		return nil, err
	}
	return http.Simulated(request)
}

// query returns the whole response of the simulation, or nothing if there is none.
func query(ctx context.Context, path, argument string) string {
	response, err := open(ctx, path, argument)
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func dial(ctx context.Context, address *net.TCPAddr) (*net.TCPConn, error) {
	if ctx.Value(withinProgram{}) != nil || address.IP == nil || address.IP.IsUnspecified() || address.IP.IsLoopback() {
		return nil, nil
	}
	if slices.Contains(servers(), address.String()) {
		return nil, nil
	}

	response, err := open(ctx, "/connect", address.String())
	switch {
	case err != nil && ctx.Err() == context.DeadlineExceeded:
		return nil, os.ErrDeadlineExceeded
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusGatewayTimeout:
		return nil, os.NewSyscallError("connect", syscall.ETIMEDOUT)
	case response.StatusCode != http.StatusOK:
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}

	theirs, ours, err := pair(address)
	if err != nil {
		response.Body.Close()
		return nil, err
	}
	go relay(ours, response.Body.(*exchange))
	return theirs, nil
}

// servers returns the addresses on which the program listens.
func servers() []string {
	fakeNetwork.Lock()
	defer fakeNetwork.Unlock()
	return net.Listening()
}

// pair returns both ends of a new connection to an address.
func pair(address *net.TCPAddr) (client, server *net.TCPConn, err error) {
	fakeNetwork.Lock()
	defer fakeNetwork.Unlock()

	listener, err := net.ListenTCP("tcp", address)
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()

	if client, err = dialWithin(address.String(), nil); err != nil {
		return nil, nil, err
	}
	server, err = listener.AcceptTCP()
	return client, server, err
}

func dialWithin(address string, from net.Addr) (*net.TCPConn, error) {
	ctx := context.WithValue(context.Background(), withinProgram{}, true)
	connection, err := (&net.Dialer{LocalAddr: from}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return connection.(*net.TCPConn), nil
}

// dialServer connects to the program's own server on a port, as a client with the given IP address.
func dialServer(port uint32, from string) (*net.TCPConn, error) {
	for _, address := range servers() {
		if strings.HasSuffix(address, ":"+strconv.Itoa(int(port))) {
			return dialWithin(address, &net.TCPAddr{IP: net.ParseIP(from)})
		}
	}
	return nil, syscall.ECONNREFUSED
}

// relay copies in both directions until both have ended, or one has failed.
func relay(local *net.TCPConn, remote *exchange) {
	defer remote.Close()
	defer local.Close()

	received := make(chan struct{})
	go func() {
		defer close(received)
		if _, err := io.Copy(local, struct{ io.Reader }{remote}); err != nil {
			local.Close()
			return
		}
		local.CloseWrite()
	}()

	buffer := make([]byte, 16<<10)
	for {
		count, err := local.Read(buffer)
		if count == 0 && err == nil {
			continue
		}

		var m message
		m.byte(sendData)
		m.number(remote.id)
		m.text(string(buffer[:count]))
		m.send()

		if count == 0 {
			<-received
			return
		}
	}
}
