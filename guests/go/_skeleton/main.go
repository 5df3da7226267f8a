// This program plays the container CONTAINER in a simulation. Every matching pod runs its own copy, with the container's
// arguments, environment variables and volumes. What it writes to a PVC lasts as long as the volume.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
)

func main() {
	http.HandleFunc("/seaworthy/exec", exec)

	// Replace this server with an in-memory fake of the application, or with http.ListenAndServe or a gRPC server.
	// An HTTP or TCP readiness probe needs a server on its port too.
	listener, err := net.Listen("tcp", ":PORT")
	if err != nil {
		log.Fatal(err)
	}

	for {
		connection, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go serve(connection)
	}
}

// serve logs what the operator sends, so that you can see which requests need an answer.
func serve(connection net.Conn) {
	defer connection.Close()

	for lines := bufio.NewScanner(connection); lines.Scan(); {
		log.Printf("%s received %q", os.Getenv("HOSTNAME"), lines.Text())
	}
}

// exec answers the commands of exec probes and of the operator. The body is the output, and an error status is exit code 1.
// After 404, a probe succeeds, and another command gets its result from the scenario's `behaviours`.
func exec(out http.ResponseWriter, request *http.Request) {
	switch command := request.URL.Query()["command"]; command[0] {
	case "hostname":
		fmt.Fprintln(out, os.Getenv("HOSTNAME"))
	default:
		http.NotFound(out, request)
	}
}
