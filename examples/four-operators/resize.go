package main

import (
	"context"
	"fmt"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// syncSize keeps a StatefulSet of one pod, whose claim grows with spec.sizeGi.
//
// A claim template cannot be changed, so the StatefulSet is deleted without its pod and created again.
func (o *operator) syncSize(ctx context.Context, cluster *Cluster) (bool, error) {
	set := &apps.StatefulSet{ObjectMeta: cluster.child(cluster.Name), Spec: apps.StatefulSetSpec{
		Selector:             &meta.LabelSelector{MatchLabels: cluster.labels()},
		Template:             cluster.podTemplate("db"),
		VolumeClaimTemplates: []core.PersistentVolumeClaim{{ObjectMeta: meta.ObjectMeta{Name: "data"}, Spec: cluster.claimSpec()}},
	}}
	if there, err := o.ensure(ctx, cluster, set); !there {
		return false, err
	}
	outdated := tooSmall(&set.Spec.VolumeClaimTemplates[0], cluster)
	if !o.correct && !outdated {
		// Bug (interrupted writes): a new StatefulSet has the new size even if the claim never grew.
		return true, nil
	}
	if outdated {
		if err := o.remove(ctx, set, client.PropagationPolicy(meta.DeletePropagationOrphan)); err != nil {
			return false, err
		}
	}
	claim := &core.PersistentVolumeClaim{ObjectMeta: meta.ObjectMeta{Namespace: set.Namespace, Name: fmt.Sprintf("data-%s-0", set.Name)}}
	found, err := o.find(ctx, claim)
	if found && tooSmall(claim, cluster) {
		claim.Spec.Resources.Requests[core.ResourceStorage] = cluster.size()
		err = o.client.Update(ctx, claim)
	}
	return found && !outdated, err
}

func tooSmall(claim *core.PersistentVolumeClaim, cluster *Cluster) bool {
	return claim.Spec.Resources.Requests.Storage().Cmp(cluster.size()) < 0
}
