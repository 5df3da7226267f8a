// Package v1 holds the kind Database of the group data.example.
package v1

import (
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/scheme"
)

var (
	builder = &scheme.Builder{GroupVersion: schema.GroupVersion{Group: "data.example", Version: "v1"}}
	// AddToScheme makes the kinds of this group known to a client.
	AddToScheme = builder.AddToScheme
)

func init() { builder.Register(&Database{}, &DatabaseList{}) }

// DatabaseSpec says what is wanted.
type DatabaseSpec struct {
	// Replicas is how many servers there are.
	Replicas int32 `json:"replicas"`
	// Image is what they run.
	Image string `json:"image,omitempty"`
}

// DatabaseStatus says what there is.
type DatabaseStatus struct {
	// Phase is Initialising or Ready.
	Phase string `json:"phase,omitempty"`
	// ReadyReplicas is how many servers answer.
	ReadyReplicas int32 `json:"readyReplicas,omitempty"`
}

// Database is a few servers with a volume each, set up once.
type Database struct {
	meta.TypeMeta   `json:",inline"`
	meta.ObjectMeta `json:"metadata,omitempty"`

	Spec   DatabaseSpec   `json:"spec"`
	Status DatabaseStatus `json:"status,omitempty"`
}

// DatabaseList is what a list of them is.
type DatabaseList struct {
	meta.TypeMeta `json:",inline"`
	meta.ListMeta `json:"metadata,omitempty"`

	Items []Database `json:"items"`
}

// Labels are what everything that belongs to the database carries.
func (d *Database) Labels() map[string]string { return map[string]string{"database": d.Name} }

// Container gives a container that runs the database's image.
func (d *Database) Container(name string, command ...string) core.Container {
	return core.Container{Name: name, Image: d.Spec.Image, Command: command}
}
