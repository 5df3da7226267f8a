// This program plays a database with a primary and replicas. It stores no user data, only what its operator can see.
//
// Port 7000 takes one command per connection: ROLE, LEAD or FOLLOW HOST. Each answers with "ROLE TERM PRIMARY".
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The term counts the elections. It is on the pod's PVC, so it outlasts the pod, whereas the role does not.
const termFile = "/data/term"

var (
	lock    sync.Mutex
	role    = "idle"
	primary = "-"
	term    int
)

func main() {
	stored, _ := os.ReadFile(termFile)
	term, _ = strconv.Atoi(string(stored))

	http.HandleFunc("/ready", ready)
	http.HandleFunc("/seaworthy/exec", exec)
	go http.ListenAndServe(":8080", nil)

	listener, err := net.Listen("tcp", ":7000")
	if err != nil {
		log.Fatal(err)
	}

	for {
		connection, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}

		go func() {
			defer connection.Close()
			line, _ := bufio.NewReader(connection).ReadString('\n')
			fmt.Fprintln(connection, execute(strings.TrimSpace(line)))
		}()
	}
}

func execute(command string) string {
	lock.Lock()
	defer lock.Unlock()

	switch verb, host, _ := strings.Cut(command, " "); verb {
	case "LEAD":
		role, primary = "primary", "-"
		setTerm(term + 1)
	case "FOLLOW":
		role, primary = "replica", host
	}
	return fmt.Sprintf("%s %d %s", role, term, primary)
}

func setTerm(next int) {
	term = next
	os.WriteFile(termFile, []byte(strconv.Itoa(term)), 0o644)
}

// ready answers the readiness probe. A replica is ready while the pod that it follows is a primary.
func ready(out http.ResponseWriter, _ *http.Request) {
	lock.Lock()
	own, followed := role, primary
	lock.Unlock()

	if own == "idle" || own == "replica" && !replicate(followed) {
		out.WriteHeader(http.StatusServiceUnavailable)
	}
}

func replicate(host string) bool {
	connection, err := net.DialTimeout("tcp", host+":7000", 500*time.Millisecond)
	if err != nil {
		return false
	}
	defer connection.Close()

	var theirRole string
	var theirTerm int
	fmt.Fprintln(connection, "ROLE")
	fmt.Fscan(connection, &theirRole, &theirTerm)

	lock.Lock()
	defer lock.Unlock()
	setTerm(max(term, theirTerm))
	return theirRole == "primary"
}

// exec answers `kubectl exec POD -- store-cli ROLE`, and leaves other commands to the scenario.
func exec(out http.ResponseWriter, request *http.Request) {
	command := request.URL.Query()["command"]
	if command[0] != "store-cli" {
		http.NotFound(out, request)
		return
	}
	fmt.Fprintln(out, execute(strings.Join(command[1:], " ")))
}
