package controller

import (
	"testing"
	"time"

	batch "k8s.io/api/batch/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgo "k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	data "seaworthy/examples/go-operator/api/v1"
)

// TestADatabaseIsSetUpOnce runs the operator, asks for a database, waits until it is ready, and counts the Jobs. It passes
// unless something is late: seaworthy guest test ./internal/controller --scenario late-tests.yaml
func TestADatabaseIsSetUpOnce(t *testing.T) {
	ctrl.SetLogger(zap.New())
	scheme := runtime.NewScheme()
	check(t, clientgo.AddToScheme(scheme))
	check(t, data.AddToScheme(scheme))
	config := ctrl.GetConfigOrDie()
	manager, err := ctrl.NewManager(config, ctrl.Options{Scheme: scheme, Metrics: metrics.Options{BindAddress: "0"}})
	check(t, err)
	check(t, Add(manager, false))
	go manager.Start(t.Context())

	user, err := client.New(config, client.Options{Scheme: scheme})
	check(t, err)
	database := data.Database{ObjectMeta: meta.ObjectMeta{Namespace: "default", Name: "orders"}}
	database.Spec = data.DatabaseSpec{Replicas: 1, Image: "registry.example/postgres:18"}
	check(t, user.Create(t.Context(), &database))
	for database.Status.Phase != "Ready" {
		time.Sleep(time.Second)
		check(t, user.Get(t.Context(), client.ObjectKeyFromObject(&database), &database))
	}
	var jobs batch.JobList
	check(t, user.List(t.Context(), &jobs))
	if len(jobs.Items) != 1 {
		t.Errorf("one database was set up %d times", len(jobs.Items))
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
