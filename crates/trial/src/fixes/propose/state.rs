//! Signs that a workload has state. A false alarm only costs a patch, but two replicas of a database each get a part of its data.

use object::{ObjectExt, Value};
use rehearse::LossyEviction;

/// The types of volumes that do not outlive their pod.
const STATELESS_VOLUMES: [&str; 6] = ["configMap", "downwardAPI", "emptyDir", "image", "projected", "secret"];

/// The beginnings of words in the images of servers that keep data even without a volume.
const DATA_STORES: &str = "activemq arangodb artemis cassandra chroma clickhouse cockroach consul couchbase couchdb dragonfly dynamodb elasticsearch emqx \
    etcd hazelcast influxdb kafka keydb mariadb meilisearch memcached milvus minio mongo mosquitto mssql mysql \
    nats neo4j opensearch percona pgvector postgis postgres prometheus pulsar qdrant rabbitmq redis \
    redpanda scylla solr spilo timescale typesense valkey vault weaviate zookeeper";

/// Returns the sign that a workload has state, or must run only once.
pub(super) fn state_of(workload: &Value) -> Option<String> {
    let template = &workload["spec"]["template"];
    if workload.kind() == "StatefulSet" {
        return Some("a StatefulSet has state".to_owned());
    }
    if workload["spec"]["strategy"]["type"] == "Recreate" {
        return Some("its strategy Recreate never runs two pods at once".to_owned());
    }

    let is_stateless = |volume: &&Value| {
        STATELESS_VOLUMES.iter().any(|kind| !volume[*kind].is_null()) || volume["csi"]["readOnly"].bool()
    };
    if let Some(volume) = template["spec"]["volumes"].items().iter().find(|volume| !is_stateless(volume)) {
        return Some(format!("it keeps state in volume {:?}", volume["name"].str()));
    }
    if LossyEviction::would_lose_data(template) {
        return Some("it keeps data in an emptyDir volume".to_owned());
    }

    template["spec"]["containers"].items().iter().find_map(data_store)
}

/// Returns the sign that a container is a database, a cache or a broker.
fn data_store(container: &Value) -> Option<String> {
    // The tag follows the last slash, because a registry may have a port.
    let image = container["image"].str();
    let (path, name) = image.rsplit_once('/').unwrap_or(("", image));
    let name = name.split([':', '@']).next().unwrap_or_default();

    let mut words = [name, path].into_iter().flat_map(|part| part.split(['/', '-', '_']));
    if let Some(word) = words.find(|word| DATA_STORES.split(' ').any(|store| word.starts_with(store))) {
        return Some(format!("its image suggests that {word} keeps state"));
    }

    let mut ports =
        container["ports"].items().iter().filter_map(|port| u16::try_from(port["containerPort"].int()).ok());
    ports
        .find(|port| view::ports::find(*port).is_some_and(|known| known.keeps_data))
        .map(|port| format!("port {port} is that of a data store"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn data_stores_are_recognized_by_image_or_port() {
        let check = |image: &str, port: i64| {
            data_store(&value!({"image": image, "ports": [{"containerPort": port}]})).is_some()
        };

        for image in [
            "mssql/server:2022",
            "timescale/timescaledb:2",
            "redis/redis-stack-server",
            "apache/activemq-classic:6",
        ] {
            assert!(check(image, 80), "{image}");
        }
        assert!(check("shop/db:1", 5432));
        assert!(!check("registry:5000/shop/web:redis-client", 8080));
    }
}
