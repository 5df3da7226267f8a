package main

import (
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/scheme"
)

var (
	version = schema.GroupVersion{Group: "data.example", Version: "v1"}
	kinds   = (&scheme.Builder{GroupVersion: version}).Register(&Cluster{}, &ClusterList{})
)

// Cluster is the kind of all four operators; crd.yaml describes its fields.
type Cluster struct {
	meta.TypeMeta   `json:",inline"`
	meta.ObjectMeta `json:"metadata,omitempty"`

	Spec struct {
		Replicas int32 `json:"replicas"`
		SizeGi   int64 `json:"sizeGi"`
		Proxy    bool  `json:"proxy"`
	} `json:"spec"`
	Status struct {
		ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	} `json:"status"`
}

// ClusterList is a list of them.
type ClusterList struct {
	meta.TypeMeta `json:",inline"`
	meta.ListMeta `json:"metadata,omitempty"`

	Items []Cluster `json:"items"`
}

// DeepCopyObject gives a copy that shares nothing.
func (c *Cluster) DeepCopyObject() runtime.Object {
	copied := *c
	c.ObjectMeta.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

// DeepCopyObject gives a copy that shares nothing.
func (l *ClusterList) DeepCopyObject() runtime.Object {
	copied := *l
	l.ListMeta.DeepCopyInto(&copied.ListMeta)
	copied.Items = make([]Cluster, len(l.Items))
	for i := range l.Items {
		copied.Items[i] = *l.Items[i].DeepCopyObject().(*Cluster)
	}
	return &copied
}

func (c *Cluster) labels() map[string]string { return map[string]string{"cluster": c.Name} }

// child gives the metadata of an object that the cluster owns.
func (c *Cluster) child(name string) meta.ObjectMeta {
	owner := meta.NewControllerRef(c, version.WithKind("Cluster"))
	return meta.ObjectMeta{Namespace: c.Namespace, Name: name, Labels: c.labels(), OwnerReferences: []meta.OwnerReference{*owner}}
}

func (c *Cluster) podTemplate(program string) core.PodTemplateSpec {
	return core.PodTemplateSpec{
		ObjectMeta: meta.ObjectMeta{Labels: c.labels()},
		Spec:       core.PodSpec{Containers: []core.Container{{Name: program, Image: "registry.example/" + program + ":1"}}},
	}
}

func (c *Cluster) size() resource.Quantity {
	return *resource.NewQuantity(c.Spec.SizeGi<<30, resource.BinarySI)
}

func (c *Cluster) claimSpec() core.PersistentVolumeClaimSpec {
	return core.PersistentVolumeClaimSpec{
		AccessModes: []core.PersistentVolumeAccessMode{core.ReadWriteOnce},
		Resources:   core.VolumeResourceRequirements{Requests: core.ResourceList{core.ResourceStorage: c.size()}},
	}
}
