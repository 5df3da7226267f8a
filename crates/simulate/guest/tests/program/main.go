// Command program does what a test asks of it, with nothing but Go's own library.
package main

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

// What a pod gives is there before main.
var (
	greeting, _ = os.ReadFile("/etc/greeting")
	host, _     = os.Hostname()
	zone, _     = time.LoadLocation("Europe/Berlin")
)

// There is no cluster yet.
var _, earlyError = http.Get("https://kubernetes.default.svc/version")

func main() {
	switch os.Args[0] {
	case "early":
		fmt.Println(earlyError)
	case "order":
		order()
	case "hang":
		for {
		}
	case "panic":
		var none map[string]int
		none["x"] = 1
	case "deep":
		deep(30)
	case "recovered":
		fmt.Println("ERROR Observed a panic\nmain.main\n\tmain.go:1")
		select {}
	case "deadlock":
		select {}
	case "client":
		client()
	case "beat":
		beat()
	case "serve":
		serve()
	}
}

// deep panics under a long stack.
func deep(calls int) {
	if calls == 0 {
		panic("at the bottom")
	}
	deep(calls - 1)
}

// serve answers over HTTPS, with the certificate that it finds where a scenario puts it.
func serve() {
	fmt.Println(string(greeting), host, zone)
	http.HandleFunc("/greet", func(answer http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		time.Sleep(time.Second)
		fmt.Fprintf(answer, "%s to you", body)
	})
	panic(http.ListenAndServeTLS(":9443", "/certificates/tls.crt", "/certificates/tls.key", nil))
}

const maps = "http://kubernetes.default.svc/api/v1/namespaces/default/configmaps"

// order logs what depends on chance: the order of goroutines, of a map, and a secret.
func order() {
	var all sync.WaitGroup
	for n := range 8 {
		all.Go(func() { fmt.Println("goroutine", n) })
	}
	all.Wait()
	for name := range map[string]int{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5} {
		fmt.Println(name)
	}
	secret := make([]byte, 8)
	if _, err := rand.Read(secret); err != nil {
		panic(err)
	}
	fmt.Printf("%x\n", secret)
	for hour := range 3 {
		time.Sleep(time.Hour)
		fmt.Println("hour", hour, time.Now().UTC().Format(time.RFC3339))
	}
}

// client watches ConfigMaps, makes one, and says what it hears.
func client() {
	for {
		response, err := http.Get(maps)
		if err == nil && response.StatusCode == 200 {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	watch, err := http.Get(maps + "?watch=true")
	if err != nil {
		panic(err)
	}
	body := `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "from-inside"}}`
	made, err := http.Post(maps, "application/json", strings.NewReader(body))
	if err != nil {
		fmt.Println("lost:", err)
	} else {
		answer, err := io.ReadAll(made.Body)
		fmt.Println(made.StatusCode, strings.Contains(string(answer), `"from-inside"`), err)
	}
	event, err := bufio.NewReader(watch.Body).ReadString('\n')
	fmt.Println(strings.Contains(event, `"type":"ADDED"`) && strings.Contains(event, `"from-inside"`), err)
}

// beat asks for ConfigMaps again and again, and says how long each answer took.
func beat() {
	for {
		began := time.Now()
		if response, err := http.Get(maps); err == nil {
			io.Copy(io.Discard, response.Body)
		}
		fmt.Println(os.Getenv("WHO"), os.Args[1], time.Since(began))
		time.Sleep(time.Second)
	}
}
