// Command four-operators is one of four small operators, broken or correct. It knows nothing of Seaworthy.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

func main() {
	name := flag.String("operator", "", "which operator runs: claims, proxy, resize or tls")
	correct := flag.Bool("correct", false, "run it without its bugs")
	flag.Parse()
	ctrl.SetLogger(zap.New())
	if err := run(*name, *correct); err != nil {
		ctrl.Log.Error(err, "the operator ends")
		os.Exit(1)
	}
}

func run(name string, correct bool) error {
	scheme := runtime.NewScheme()
	if err := errors.Join(core.AddToScheme(scheme), apps.AddToScheme(scheme), kinds.AddToScheme(scheme)); err != nil {
		return err
	}
	manager, err := ctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{Scheme: scheme, Metrics: metrics.Options{BindAddress: "0"}})
	if err != nil {
		return err
	}
	o := &operator{client: manager.GetClient(), reader: manager.GetCache(), correct: correct}
	if correct {
		o.reader = manager.GetAPIReader()
	}
	backOff := workqueue.NewTypedItemExponentialFailureRateLimiter[ctrl.Request](100*time.Millisecond, retryMax)
	builder := ctrl.NewControllerManagedBy(manager).For(&Cluster{}).WithOptions(controller.Options{RateLimiter: backOff})
	switch name {
	case "claims":
		o.sync = o.syncClaims
		builder.Owns(&core.Pod{}).Owns(&core.PersistentVolumeClaim{})
	case "proxy":
		o.sync = o.syncProxy
		builder.Owns(&apps.Deployment{})
	case "resize":
		o.sync = o.syncSize
		builder.Owns(&apps.StatefulSet{})
	case "tls":
		o.sync = o.syncTLS
		builder.Owns(&core.Secret{})
	default:
		return fmt.Errorf("there is no operator %q: set --operator to claims, proxy, resize or tls", name)
	}
	if err := builder.Complete(o); err != nil {
		return err
	}
	return manager.Start(ctrl.SetupSignalHandler())
}
