package v1

import "k8s.io/apimachinery/pkg/runtime"

// DeepCopyObject gives a copy that shares nothing.
func (d *Database) DeepCopyObject() runtime.Object {
	copied := *d
	d.ObjectMeta.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

// DeepCopyObject gives a copy that shares nothing.
func (l *DatabaseList) DeepCopyObject() runtime.Object {
	copied := *l
	l.ListMeta.DeepCopyInto(&copied.ListMeta)
	copied.Items = make([]Database, len(l.Items))
	for i := range l.Items {
		copied.Items[i] = *l.Items[i].DeepCopyObject().(*Database)
	}
	return &copied
}
