// An operator for the database in ../store. It runs a StatefulSet for each Store, and promotes a replica when the primary is
// gone. Without --fixed, a crash during that failover leaves a replica that follows the wrong pod.
package main

import (
	"flag"
	"fmt"
	"net"
	"slices"
	"time"
)

var fixed = flag.Bool("fixed", false, "check on every reconcile which pod the replicas follow")

// member is a running pod, with what its database says.
type member struct {
	pod           object
	role, primary string
	term          int
}

func main() {
	flag.Parse()
	control(reconcile, stores, statefulSets, pods)
}

func reconcile(store object) error {
	if err := apply(statefulSets, statefulSet(store)); err != nil {
		return err
	}

	members, err := membersOf(store)
	if err != nil || len(members) == 0 {
		return err
	}

	at := slices.IndexFunc(members, func(it *member) bool { return it.role == "primary" })
	isFailover := at < 0
	if isFailover {
		latest := slices.MaxFunc(members, func(one, other *member) int { return one.term - other.term })
		if err := latest.send("LEAD"); err != nil {
			return err
		}
		at = slices.Index(members, latest)
	}

	primary := members[at].pod.Metadata.Name
	if store.Status.Primary != primary {
		if err := patch(stores+"/"+store.Metadata.Name+"/status", fields{"status": fields{"primary": primary}}); err != nil {
			return err
		}
	}

	address := primary + ".stores"
	for _, other := range slices.Delete(members, at, at+1) {
		// The bug: if the operator stops after LEAD, the next reconcile sees no failover.
		if other.role == "idle" || isFailover || *fixed && other.primary != address {
			if err := other.send("FOLLOW " + address); err != nil {
				return err
			}
		}
	}
	return nil
}

func membersOf(store object) ([]*member, error) {
	all, err := list(pods + "?labelSelector=store=" + store.Metadata.Name)
	if err != nil {
		return nil, err
	}

	var members []*member
	for _, pod := range all {
		if pod.Status.Phase == "Running" && pod.Metadata.DeletionTimestamp == "" {
			running := &member{pod: pod}
			if err := running.send("ROLE"); err != nil {
				return nil, err
			}
			members = append(members, running)
		}
	}

	// The first primary is elected once all members have started.
	if store.Status.Primary == "" && len(members) < store.Spec.Replicas {
		return nil, nil
	}
	return members, nil
}

func (m *member) send(command string) error {
	connection, err := net.DialTimeout("tcp", m.pod.Status.PodIP+":7000", 2*time.Second)
	if err != nil {
		return err
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(2 * time.Second))

	fmt.Fprintln(connection, command)
	_, err = fmt.Fscan(connection, &m.role, &m.term, &m.primary)
	return err
}

func statefulSet(store object) fields {
	name := store.Metadata.Name
	labels := fields{"app": "store", "store": name}
	owner := fields{"apiVersion": "example.com/v1", "kind": "Store", "name": name, "uid": store.Metadata.UID, "controller": true}

	container := fields{
		"name": "store", "image": "store:1", "ports": []fields{{"containerPort": 7000}},
		"volumeMounts":   []fields{{"name": "data", "mountPath": "/data"}},
		"readinessProbe": fields{"httpGet": fields{"path": "/ready", "port": 8080}, "periodSeconds": 5},
	}
	claim := fields{
		"metadata": fields{"name": "data"},
		"spec":     fields{"accessModes": []string{"ReadWriteOnce"}, "resources": fields{"requests": fields{"storage": "1Gi"}}},
	}

	return fields{
		"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": fields{"name": name, "ownerReferences": []fields{owner}},
		"spec": fields{
			"replicas": store.Spec.Replicas, "serviceName": "stores", "podManagementPolicy": "Parallel",
			"selector":             fields{"matchLabels": labels},
			"template":             fields{"metadata": fields{"labels": labels}, "spec": fields{"containers": []fields{container}}},
			"volumeClaimTemplates": []fields{claim},
		},
	}
}
