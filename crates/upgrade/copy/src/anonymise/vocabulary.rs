//! The allowlist: words of the Kubernetes API, which are kept everywhere, and words of its documentation,
//! which are kept in free text.

use object::{ObjectExt, Value};
use schema::{Form, KubernetesVersion, Schema, TypeRef};
use std::collections::{BTreeSet, HashSet};
use view::View;

/// Words of Kubernetes and its ecosystem that do not occur in the API schema.
const OWN: &str = "access addon admin agent all amazonaws amd64 api apiserver app arch arm64 auth authenticated authorization azure ca canary \
    catch cgroup client cloud cluster cni com component conf config containerd control controller core coredns cpu cri crt csi daemon \
    debian default dns docker edit election etcd etcdctl eth0 example exempt exporter extension false fast feature gates github global \
    generation gnu gpu grpc hash healthz high hostpath hpa http https image in instance internal io ip k8s key kube kubeadm kubectl kubelet kubernetes \
    latest leader lease linux livez local localhost low managed master medium memory metrics mirror monitoring net node none null \
    nvidia off on operator org os overlay part pause pki plane pod proxy public rancher readyz region revision registry root run runc sched \
    scheduler server slow ssl standard static storage svc sys system systemd tcp template test tls token true ubuntu udp uid unauthenticated unix \
    degraded healthy progressing stalled synced unhealthy usr var view webhook worker workload x86 yaml json yml zone";

/// The words in the labels, names and fields that show a managed service, the kinds of its pools and what it runs itself.
const PROVIDERS: &str = "agentpool aks alpha auto autopilot autoscaler aws balloon budgets capacitytype compute disrupt disruption \
    do drifted eks eksctl fargate gatekeeper gce gk3 gke gmp google grp helm karpenter managedby meta nap nodeclaim nodeclaims \
    nodegroup nodepool nodepools not preemptible reasons reconcile release routing scalesetpriority sh sku spot \
    aksnodeclass aksnodeclasses imageversion konnectivity disrupted initialized instanceterminating launched noderegistrationhealthy \
    terminationgraceperiod virtual vmss alias amiselectorterms ec2nodeclass ec2nodeclasses evict nodeclassref safe";

/// The names of public images, which must be kept so that the copy can run.
const IMAGES: &str = "alpine busybox cassandra consul couchdb elasticsearch envoyproxy fluent fluentd golang grafana haproxy httpd influxdb \
    kafka kibana logstash mariadb memcached mongo mysql nats nginx openjdk perl php postgres prometheus python rabbitmq redis ruby \
    traefik vault zookeeper";

pub(super) struct Vocabulary {
    own: HashSet<String>,
    common: HashSet<String>,
}

impl Vocabulary {
    /// Collects the words of the API schema, of the default ClusterRoles, and of `known`.
    pub(super) fn new<'a>(view: &View, known: impl IntoIterator<Item = &'a str>) -> Self {
        let mut own = HashSet::new();
        let mut common = HashSet::new();
        add(&mut own, OWN);
        add(&mut own, PROVIDERS);
        add(&mut own, IMAGES);
        view::provider::repository_words().for_each(|words| add(&mut own, words));

        let mut products = BTreeSet::new();
        for word in known {
            add(&mut own, word);
            products.insert(word.split_once('.').map_or(word, |(_, group)| group));
        }

        for versions in KubernetesVersion::SUPPORTED.windows(2) {
            schema::metrics_gone(versions[0], versions[1]).for_each(|metric| add(&mut own, metric));
        }

        for &version in KubernetesVersion::SUPPORTED {
            let schema = Schema::for_version(version);
            let mut seen = HashSet::new();
            for resource in schema.resources() {
                for word in [&*resource.group, &*resource.version, &*resource.plural, &*resource.kind] {
                    add(&mut own, word);
                }
                if let Some(ty) = schema.type_for_kind(&resource.group, &resource.version, &resource.kind) {
                    add_type(ty, schema, &mut seen, &mut own, &mut common);
                }
            }
        }

        // `system:controller:node-controller` is one of Kubernetes's own names.
        for role in view
            .list("clusterroles.rbac.authorization.k8s.io")
            .filter(|role| role.name().starts_with("system:"))
        {
            add(&mut own, role.name());
        }

        // Kubernetes components rely on the labels and annotations in its own domains.
        for (_, object) in view.snapshot().iter() {
            let metadata = &object["metadata"];
            let keys = metadata["labels"]
                .entries()
                .chain(metadata["annotations"].entries())
                .map(|(key, _)| key.as_str());
            let is_known = |key: &&str| {
                let domain = key.split_once('/').map_or("", |(domain, _)| domain);
                domain.ends_with("kubernetes.io") || domain.ends_with("k8s.io")
            };
            keys.filter(is_known).for_each(|key| add(&mut own, key));
        }

        // The field names of the CRDs of known products are public too.
        for definition in view.list("customresourcedefinitions.apiextensions.k8s.io") {
            if products.contains(definition["spec"]["group"].str()) {
                add(&mut own, definition.name());
                definition["spec"]["versions"]
                    .items()
                    .iter()
                    .for_each(|version| add_schema(&version["schema"], &mut own));
            }
        }

        Self { own, common }
    }

    /// Returns whether a lowercase word is kept everywhere.
    pub(super) fn is_own(&self, word: &str) -> bool {
        self.own.contains(word)
    }

    /// Returns whether a name such as `ResolvedRefs` consists of words that may stay.
    pub(super) fn knows_parts_of(&self, name: &str) -> bool {
        let mut starts: Vec<usize> = name.match_indices(char::is_uppercase).map(|(at, _)| at).collect();
        starts.extend([0, name.len()]);
        starts.sort_unstable();
        starts.dedup();
        let mut tokens = starts.windows(2).map(|pair| name[pair[0]..pair[1]].to_lowercase());
        tokens.all(|part| part.len() > 1 && (self.is_own(&part) || self.is_common(&part)))
    }

    /// Returns whether a lowercase word is kept in free text.
    pub(super) fn is_common(&self, word: &str) -> bool {
        self.common.contains(word)
    }
}

/// Adds the words of a text.
fn add(words: &mut HashSet<String>, text: &str) {
    let tokens = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.extend(tokens.map(str::to_lowercase));
}

/// Adds the field names, enum values and descriptions of a type and of all types in it.
fn add_type(
    ty: TypeRef<'_>,
    schema: &Schema,
    seen: &mut HashSet<String>,
    own: &mut HashSet<String>,
    common: &mut HashSet<String>,
) {
    match ty.form() {
        Form::List(of) | Form::Map(of) => return add_type(of, schema, seen, own, common),
        Form::Scalar(_) => return,
        Form::Object => {}
    }
    let description = ty.name().and_then(|name| schema.descriptions().of_type(name));
    if ty.name().is_some_and(|name| !seen.insert(name.to_owned())) {
        return;
    }
    for field in ty.fields() {
        add(own, field.name());
        field.enum_values().iter().for_each(|value| add(own, value));
        if let Some(description) = description.and_then(|description| description.field(field.name())) {
            add(common, &description.text);
        }
        add_type(field.ty(), schema, seen, own, common);
    }
}

/// Adds the field names and enum values of a CRD's schema.
fn add_schema(schema: &Value, own: &mut HashSet<String>) {
    for (field, value) in schema.entries() {
        match field.as_str() {
            "properties" => value.entries().for_each(|(name, of)| {
                add(own, name.as_str());
                add_schema(of, own);
            }),
            "enum" => value.items().iter().for_each(|value| add(own, value.str())),
            _ => add_schema(value, own),
        }
    }
}
