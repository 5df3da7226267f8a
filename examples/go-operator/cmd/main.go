// Command cmd looks after databases: for each it keeps a StatefulSet and a Service, and sets it up once.
//
// It is written as operators are, with controller-runtime, and knows nothing of Seaworthy. It has a bug that no test on a
// quiet cluster finds: see setUp in internal/controller.
package main

import (
	"flag"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	clientgo "k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	data "seaworthy/examples/go-operator/api/v1"
	"seaworthy/examples/go-operator/internal/controller"
)

func main() {
	elect := flag.Bool("leader-elect", false, "wait until no other instance is active")
	address := flag.String("metrics-bind-address", ":8080", "where metrics are served")
	named := flag.Bool("set-up-once", false, "name the Job that sets a database up after the database, which cures the bug")
	flag.Parse()
	ctrl.SetLogger(zap.New())

	scheme := runtime.NewScheme()
	err := clientgo.AddToScheme(scheme)
	if err == nil {
		err = data.AddToScheme(scheme)
	}
	var manager ctrl.Manager
	if err == nil {
		manager, err = ctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{
			Scheme:                 scheme,
			Metrics:                metrics.Options{BindAddress: *address},
			HealthProbeBindAddress: ":8081",
			LeaderElection:         *elect,
			LeaderElectionID:       "databases.data.example",
		})
	}
	if err == nil {
		err = controller.Add(manager, *named)
	}
	if err == nil {
		err = controller.AddWebhook(manager)
	}
	if err == nil {
		err = manager.AddReadyzCheck("webhook", manager.GetWebhookServer().StartedChecker())
	}
	if err == nil {
		err = manager.AddHealthzCheck("ping", healthz.Ping)
	}
	if err == nil {
		err = manager.Start(ctrl.SetupSignalHandler())
	}
	if err != nil {
		ctrl.Log.Error(err, "the operator ends")
		os.Exit(1)
	}
}
