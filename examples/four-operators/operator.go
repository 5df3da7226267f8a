package main

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
)

// retryMax is the longest pause before unfinished work is tried again.
const retryMax = 5 * time.Second

// operator is what the four have in common.
type operator struct {
	client client.Client
	// reader is the cache for a broken operator, and the API server for a correct one.
	reader  client.Reader
	correct bool
	// sync works towards the spec, and says whether it is reached.
	sync func(context.Context, *Cluster) (done bool, err error)
}

// Reconcile syncs a cluster, and sets its status.observedGeneration once the spec is reached.
func (o *operator) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	cluster := &Cluster{}
	if err := o.reader.Get(ctx, request.NamespacedName, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	deleted := cluster.DeletionTimestamp != nil
	if deleted && !controllerutil.ContainsFinalizer(cluster, finalizer) {
		return ctrl.Result{}, nil
	}
	done, err := o.sync(ctx, cluster)
	switch {
	case err != nil:
		return ctrl.Result{}, err
	case !done:
		// An object that comes and goes between two lists causes no event, so events alone are not enough.
		return ctrl.Result{RequeueAfter: retryMax}, nil
	case deleted || cluster.Status.ObservedGeneration == cluster.Generation:
		return ctrl.Result{}, nil
	}
	cluster.Status.ObservedGeneration = cluster.Generation
	return ctrl.Result{}, o.client.Status().Update(ctx, cluster)
}

// find reads the object of the same name into object, and says whether there is one.
func (o *operator) find(ctx context.Context, object client.Object) (bool, error) {
	// Decoding keeps the fields that an answer lacks, and an object without an owner must not seem to have one.
	owners := object.GetOwnerReferences()
	object.SetOwnerReferences(nil)
	err := o.reader.Get(ctx, client.ObjectKeyFromObject(object), object)
	if apierrors.IsNotFound(err) {
		object.SetOwnerReferences(owners)
		return false, nil
	}
	return err == nil, err
}

// ensure creates the object or reads it, and says whether it belongs to the cluster and has no deletion mark.
func (o *operator) ensure(ctx context.Context, cluster *Cluster, object client.Object) (bool, error) {
	found, err := o.find(ctx, object)
	if err == nil && !found {
		err = o.client.Create(ctx, object)
	}
	usable := err == nil && meta.IsControlledBy(object, cluster) && object.GetDeletionTimestamp() == nil
	return usable, client.IgnoreAlreadyExists(err)
}

// remove deletes the object that was read, and never a later one of the same name.
func (o *operator) remove(ctx context.Context, object client.Object, options ...client.DeleteOption) error {
	if object.GetDeletionTimestamp() != nil {
		return nil
	}
	options = append(options, client.Preconditions{UID: new(object.GetUID())})
	return client.IgnoreNotFound(o.client.Delete(ctx, object, options...))
}
