# Well-known ports, from IANA's service name registry and the documentation of the servers and their clients.
#
# schemes:   the URL schemes whose clients use the port if the URL has none
# probe:     the scheme with which to probe a server of which only the port is known
# data:      the server is a database, a cache or a broker, so a second replica would get a part of its data
# essential: a program that is given the address of such a server rarely works without it

- {port: 80, schemes: [http, ws], probe: http}
- {port: 443, schemes: [https, wss], probe: https}
- {port: 1433, data: true} # SQL Server
- {port: 1521, data: true} # Oracle
- {port: 1883, data: true} # MQTT
- {port: 2181, data: true} # ZooKeeper
- {port: 2379, data: true} # etcd
- {port: 3306, schemes: [mysql, mariadb, mysql2], probe: mysql, data: true, essential: true}
- {port: 4222, schemes: [nats], probe: nats, data: true}
- {port: 4317, probe: grpc} # OTLP
- {port: 5432, schemes: [postgres, postgresql], probe: postgres, data: true, essential: true}
- {port: 5671, schemes: [amqps], probe: amqps}
- {port: 5672, schemes: [amqp], probe: amqp, data: true, essential: true}
- {port: 5984, data: true} # CouchDB
- {port: 6333, data: true} # Qdrant
- {port: 6379, schemes: [redis, rediss, valkey, valkeys], probe: redis, data: true, essential: true}
- {port: 6432, probe: postgres} # PgBouncer
- {port: 7687, data: true} # Neo4j
- {port: 8086, data: true} # InfluxDB
- {port: 9042, data: true} # Cassandra
- {port: 9092, schemes: [kafka], probe: kafka, data: true}
- {port: 9200, data: true} # Elasticsearch
- {port: 11211, data: true} # Memcached
- {port: 19530, data: true} # Milvus
- {port: 26257, data: true} # CockroachDB
- {port: 27017, schemes: [mongodb], data: true, essential: true}
- {port: 50051, probe: grpc}
- {port: 61616, data: true} # ActiveMQ
