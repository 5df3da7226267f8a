// Package controller brings databases to where their specs want them.
package controller

import (
	"context"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/prometheus/client_golang/prometheus"

	data "seaworthy/examples/go-operator/api/v1"
)

// finalizer keeps a database until its volumes are gone: a StatefulSet leaves them behind.
const finalizer = "data.example/volumes"

var setUps = prometheus.NewCounter(prometheus.CounterOpts{
	Name: "database_set_ups_total",
	Help: "How often a database was set up.",
})

func init() { metrics.Registry.MustRegister(setUps) }

// Databases is the controller.
type Databases struct {
	client.Client
	// SetUpOnce has the Job that sets a database up named after it.
	SetUpOnce bool
}

// Add lets a manager look after databases.
func Add(manager ctrl.Manager, setUpOnce bool) error {
	databases := &Databases{Client: manager.GetClient(), SetUpOnce: setUpOnce}
	return ctrl.NewControllerManagedBy(manager).
		For(&data.Database{}).Owns(&apps.StatefulSet{}).Owns(&core.Service{}).Owns(&batch.Job{}).
		Complete(databases)
}

// Reconcile does what is left to do for one database.
func (d *Databases) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var database data.Database
	if err := d.Get(ctx, request.NamespacedName, &database); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !database.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, d.cleanUp(ctx, &database)
	}
	if controllerutil.AddFinalizer(&database, finalizer) {
		return ctrl.Result{}, d.Update(ctx, &database)
	}
	servers, err := d.serve(ctx, &database)
	if err != nil {
		return ctrl.Result{}, err
	}
	isSetUp, err := d.setUp(ctx, &database)
	if err != nil {
		return ctrl.Result{}, err
	}
	status := data.DatabaseStatus{Phase: "Initialising", ReadyReplicas: servers.Status.ReadyReplicas}
	if isSetUp && status.ReadyReplicas == database.Spec.Replicas {
		status.Phase = "Ready"
	}
	if status == database.Status {
		return ctrl.Result{}, nil
	}
	database.Status = status
	return ctrl.Result{}, d.Status().Update(ctx, &database)
}

// serve keeps the Service and the servers.
func (d *Databases) serve(ctx context.Context, database *data.Database) (*apps.StatefulSet, error) {
	named := meta.ObjectMeta{Namespace: database.Namespace, Name: database.Name}
	service := &core.Service{ObjectMeta: named}
	_, err := controllerutil.CreateOrUpdate(ctx, d.Client, service, func() error {
		service.Spec.Selector = database.Labels()
		service.Spec.ClusterIP = core.ClusterIPNone
		service.Spec.Ports = []core.ServicePort{{Name: "sql", Port: 5432}}
		return controllerutil.SetControllerReference(database, service, d.Scheme())
	})
	if err != nil {
		return nil, err
	}
	servers := &apps.StatefulSet{ObjectMeta: named}
	_, err = controllerutil.CreateOrUpdate(ctx, d.Client, servers, func() error {
		servers.Spec.Replicas = &database.Spec.Replicas
		if servers.CreationTimestamp.IsZero() {
			servers.Spec.ServiceName = database.Name
			servers.Spec.Selector = &meta.LabelSelector{MatchLabels: database.Labels()}
			servers.Spec.VolumeClaimTemplates = []core.PersistentVolumeClaim{claim()}
			container := database.Container("postgres")
			container.VolumeMounts = []core.VolumeMount{{Name: "data", MountPath: "/var/lib/postgresql"}}
			servers.Spec.Template.Labels = database.Labels()
			servers.Spec.Template.Spec.Containers = []core.Container{container}
		}
		servers.Spec.Template.Spec.Containers[0].Image = database.Spec.Image
		return controllerutil.SetControllerReference(database, servers, d.Scheme())
	})
	return servers, err
}

func claim() core.PersistentVolumeClaim {
	size := core.ResourceList{core.ResourceStorage: resource.MustParse("10Gi")}
	return core.PersistentVolumeClaim{
		ObjectMeta: meta.ObjectMeta{Name: "data"},
		Spec: core.PersistentVolumeClaimSpec{
			AccessModes: []core.PersistentVolumeAccessMode{core.ReadWriteOnce},
			Resources:   core.VolumeResourceRequirements{Requests: size},
		},
	}
}

// setUp runs the Job that creates tables and users, and tells whether it is done.
//
// Whether there is a Job it asks the manager's cache. While that has not seen it yet, a second look at the database makes a
// second Job, which empties the tables again, unless the name says that there is one already.
func (d *Databases) setUp(ctx context.Context, database *data.Database) (bool, error) {
	var jobs batch.JobList
	if err := d.List(ctx, &jobs, client.InNamespace(database.Namespace), client.MatchingLabels(database.Labels())); err != nil {
		return false, err
	}
	for _, job := range jobs.Items {
		if meta.IsControlledBy(&job, database) {
			return job.Status.Succeeded > 0, nil
		}
	}
	job := batch.Job{ObjectMeta: meta.ObjectMeta{
		Namespace: database.Namespace, GenerateName: database.Name + "-set-up-", Labels: database.Labels(),
	}}
	if d.SetUpOnce {
		job.Name, job.GenerateName = database.Name+"-set-up", ""
	}
	job.Spec.Template.Spec.RestartPolicy = core.RestartPolicyOnFailure
	job.Spec.Template.Spec.Containers = []core.Container{database.Container("set-up", "psql", "--file=/schema.sql")}
	if err := ctrl.SetControllerReference(database, &job, d.Scheme()); err != nil {
		return false, err
	}
	setUps.Inc()
	return false, client.IgnoreAlreadyExists(d.Create(ctx, &job))
}

// cleanUp deletes the volumes of a database and lets it go.
func (d *Databases) cleanUp(ctx context.Context, database *data.Database) error {
	if !controllerutil.RemoveFinalizer(database, finalizer) {
		return nil
	}
	claims := &core.PersistentVolumeClaim{}
	err := d.DeleteAllOf(ctx, claims, client.InNamespace(database.Namespace), client.MatchingLabels(database.Labels()))
	if err != nil {
		return err
	}
	return client.IgnoreNotFound(d.Update(ctx, database))
}
