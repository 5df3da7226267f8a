package main

// A real operator uses controller-runtime. This file stands in for it, so that the example builds in seconds.

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"time"
)

const (
	server       = "https://kubernetes.default.svc"
	stores       = "/apis/example.com/v1/namespaces/default/stores"
	statefulSets = "/apis/apps/v1/namespaces/default/statefulsets"
	pods         = "/api/v1/namespaces/default/pods"
)

type fields = map[string]any

// object has the fields of Stores and Pods that the operator reads.
type object struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct{ Replicas int }
	Status   struct{ Primary, Phase, PodIP string }
}

// control reconciles every Store after each event of the watched resources, and two seconds after an error.
func control(reconcile func(object) error, watched ...string) {
	changed := make(chan struct{}, 1)
	enqueue := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	for _, path := range watched {
		go watch(path, enqueue)
	}

	for range changed {
		all, err := list(stores)
		for at := 0; at < len(all) && err == nil; at++ {
			err = reconcile(all[at])
		}

		if err != nil {
			slog.Error("reconcile failed", "error", err)
			time.AfterFunc(2*time.Second, enqueue)
		}
	}
}

func watch(path string, enqueue func()) {
	for ; ; time.Sleep(time.Second) {
		if response, err := http.Get(server + path + "?watch=true"); err == nil {
			for events := bufio.NewScanner(response.Body); events.Scan(); {
				enqueue()
			}
			response.Body.Close()
		}
	}
}

func list(path string) ([]object, error) {
	var result struct{ Items []object }
	err := send("GET", path, "", nil, &result)
	return result.Items, err
}

func apply(path string, wanted fields) error {
	target := fmt.Sprintf("%s/%s?fieldManager=operator&force=true", path, wanted["metadata"].(fields)["name"])
	return send("PATCH", target, "application/apply-patch+yaml", wanted, new(fields))
}

func patch(path string, change fields) error {
	return send("PATCH", path, "application/merge-patch+json", change, new(fields))
}

func send(method, path, contentType string, body fields, result any) error {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body)
	}
	request, _ := http.NewRequest(method, server+path, bytes.NewReader(encoded))
	request.Header.Set("Content-Type", contentType)

	response, err := (&http.Client{Timeout: 10 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(result)
}
