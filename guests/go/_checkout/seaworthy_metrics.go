package main

import (
	"net/http"

	"k8s.io/component-base/metrics/legacyregistry"
)

// A guest has no port, so it shows its metrics here.
func init() {
	http.Handle("/metrics", legacyregistry.Handler())
}
