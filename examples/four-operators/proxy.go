package main

import (
	"context"

	apps "k8s.io/api/apps/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// syncProxy keeps a Deployment while spec.proxy is on. Broken and correct differ only in o.reader.
func (o *operator) syncProxy(ctx context.Context, cluster *Cluster) (bool, error) {
	proxy := &apps.Deployment{
		ObjectMeta: cluster.child(cluster.Name + "-proxy"),
		Spec:       apps.DeploymentSpec{Selector: &meta.LabelSelector{MatchLabels: cluster.labels()}, Template: cluster.podTemplate("proxy")},
	}
	if cluster.Spec.Proxy {
		return o.ensure(ctx, cluster, proxy)
	}
	if found, err := o.find(ctx, proxy); !found || !meta.IsControlledBy(proxy, cluster) {
		return err == nil, err
	}
	// Bug (old state): a spec from the cache may be older than the proxy. No check of a uid notices that.
	return false, o.remove(ctx, proxy)
}
