package main

import (
	"context"
	"fmt"
	"slices"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
)

const finalizer = "data.example/claims"

// syncClaims keeps a pod and a claim of the same name for each member, and deletes both when the member leaves.
func (o *operator) syncClaims(ctx context.Context, cluster *Cluster) (bool, error) {
	if cluster.DeletionTimestamp != nil {
		if gone, err := o.removeAllBut(ctx, cluster, nil); !gone {
			return false, err
		}
		controllerutil.RemoveFinalizer(cluster, finalizer)
		return true, client.IgnoreNotFound(o.client.Update(ctx, cluster))
	}
	if controllerutil.AddFinalizer(cluster, finalizer) {
		if err := o.client.Update(ctx, cluster); err != nil {
			return false, err
		}
	}
	members := make([]string, cluster.Spec.Replicas)
	for i := range members {
		members[i] = fmt.Sprintf("%s-%d", cluster.Name, i)
		if there, err := o.ensureMember(ctx, cluster, members[i]); !there {
			return false, err
		}
	}
	return o.removeAllBut(ctx, cluster, members)
}

func (o *operator) ensureMember(ctx context.Context, cluster *Cluster, name string) (bool, error) {
	claim := &core.PersistentVolumeClaim{ObjectMeta: cluster.child(name), Spec: cluster.claimSpec()}
	if there, err := o.ensure(ctx, cluster, claim); !there {
		return false, err
	}
	pod := &core.Pod{ObjectMeta: cluster.child(name), Spec: cluster.podTemplate("db").Spec}
	source := core.VolumeSource{PersistentVolumeClaim: &core.PersistentVolumeClaimVolumeSource{ClaimName: name}}
	pod.Spec.Volumes = []core.Volume{{Name: "data", VolumeSource: source}}
	return o.ensure(ctx, cluster, pod)
}

// removeAllBut deletes the pods and claims of former members, and says whether they are gone.
func (o *operator) removeAllBut(ctx context.Context, cluster *Cluster, members []string) (bool, error) {
	pods, claims := &core.PodList{}, &core.PersistentVolumeClaimList{}
	for _, list := range []client.ObjectList{pods, claims} {
		if err := o.reader.List(ctx, list, client.InNamespace(cluster.Namespace), client.MatchingLabels(cluster.labels())); err != nil {
			return false, err
		}
	}
	var surplus []client.Object
	for _, pod := range pods.Items {
		if !slices.Contains(members, pod.Name) && meta.IsControlledBy(&pod, cluster) {
			surplus = append(surplus, &pod)
		}
	}
	for _, claim := range claims.Items {
		if !slices.Contains(members, claim.Name) && o.mustGo(cluster, &claim, pods.Items) {
			surplus = append(surplus, &claim)
		}
	}
	for _, object := range surplus {
		if err := o.remove(ctx, object); err != nil {
			return false, err
		}
	}
	return len(surplus) == 0, nil
}

// mustGo decides about a claim that has the cluster's label and is no member's.
func (o *operator) mustGo(cluster *Cluster, claim *core.PersistentVolumeClaim, pods []core.Pod) bool {
	switch {
	case o.correct:
		return meta.IsControlledBy(claim, cluster)
	case cluster.DeletionTimestamp != nil:
		// Bug (old state): the claims of a later cluster of the same name have this label, too.
		return true
	default:
		// Bug (missed state): a pod may be gone before the cache has shown its deletion mark.
		return slices.ContainsFunc(pods, func(pod core.Pod) bool { return pod.Name == claim.Name && pod.DeletionTimestamp != nil })
	}
}
