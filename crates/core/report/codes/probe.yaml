SERVER_NAME_UNKNOWN:
  meaning: DNS has no IP address, or no record of the requested type, for the tested host name
  example: 'Server postgres://app@db.shop/orders: DNS lookup failed: no IP address found for db.shop'
  causes:
    - The host name is misspelled, or the Service or DNS record was deleted.
    - The name exists only in cluster DNS, and the probe ran outside the cluster.
    - The DNS server is unreachable.
  fix:
    - Check the name with `seaworthy probe dns:NAME`.
    - For a name in cluster DNS, probe from a pod with `--from NAMESPACE`.

SERVER_UNREACHABLE:
  meaning: the TCP connection to the tested server is refused or times out
  example: 'Server postgres://app@db.shop/orders: TCP connection failed: connection refused'
  causes:
    - The server is not running, or listens on a different port.
    - A firewall or a NetworkPolicy drops the packets, which causes a timeout.
    - The Service has no ready endpoints.
    - A Kafka broker advertises an address that clients cannot reach.
  fix:
    - Check the Service's endpoints with `kubectl get endpointslices -n NAMESPACE`.
    - Test with the application's NetworkPolicies by adding `--from NAMESPACE --labels app=NAME`.
    - For Kafka, check `advertised.listeners` of the broker.

SERVER_SILENT:
  meaning: the tested server accepts the connection, but does not respond before the timeout
  example: 'Server postgres://app@db.shop/orders: login failed: timed out after 10s'
  causes:
    - The server is overloaded or stuck.
    - A proxy or load balancer accepts the connection but has no working backend.
    - The port belongs to a different protocol than the one in the URL.
  fix:
    - Check the server's CPU usage, memory usage and log.
    - Check that the protocol and the port in the URL match.
    - If the server is only slow, raise `--timeout`.

SERVER_TLS:
  meaning: the tested server does not support TLS, or the TLS handshake fails
  example: 'Server postgres://app@db.shop/orders: TLS handshake failed: the server does not support TLS'
  causes:
    - TLS is not enabled on this port.
    - The server supports only TLS versions older than 1.2.
    - The server requires a client certificate, or rejects the one that was sent.
  fix:
    - Enable TLS 1.2 or 1.3 on the server, or correct the protocol and port in the URL.
    - For mutual TLS, pass `--cert FILE --key FILE`.

SERVER_CERTIFICATE:
  meaning: the TLS certificate of the tested server is expired, untrusted or not valid for the host name
  example: 'Server https://shop.example/health: TLS handshake failed: the server certificate is signed by an unknown authority (CA)'
  causes:
    - A private CA signed the certificate, or the server does not send its intermediate certificates.
    - The host name is not among the certificate's subject alternative names.
    - The certificate has expired.
  fix:
    - For a private CA, pass its certificate with `--ca FILE`.
    - Otherwise reissue the certificate for the host names that clients use, and reload the server.

SERVER_CERTIFICATE_EXPIRES:
  meaning: a certificate in the TLS chain of the tested server expires soon or has expired
  example: 'Server https://shop.example/health: certificate CN=shop.example expires in 5 days, at 2027-02-04T08:00:00Z'
  causes:
    - Automatic renewal has failed.
    - The certificate was renewed, but the server has not reloaded it.
  fix:
    - Renew the certificate. The finding is a warning 21 days before expiry and a failure 7 days before; short-lived certificates get less time.
    - With cert-manager, check `kubectl describe certificate -n NAMESPACE NAME`.
    - Reload or restart the server.

SERVER_LOGIN:
  meaning: the tested server rejects the user name or password
  example: 'Server postgres://app@db.shop/orders: login failed: password authentication failed for user "app"'
  causes:
    - The password was rotated on the server but not in the Secret, or the other way around.
    - No password was given.
    - The server does not allow this user from this address, or requires an unsupported authentication method.
  fix:
    - Pass the application's own password with `--password secret:NAMESPACE/NAME/KEY`.
    - Check the user and the access rules on the server, such as `pg_hba.conf`.

SERVER_ANSWER:
  meaning: the tested server returns an error, or a response other than the one you set with --expect
  example: 'Server https://shop.example/health: query failed: the server returned HTTP 503 Service Unavailable'
  causes:
    - The application or one of its dependencies is failing.
    - The database, topic, queue, bucket or path does not exist.
    - '`--query` is invalid or not read-only, or `--expect` is wrong.'
  fix:
    - Read the error in the finding, then the server's log.
    - Check `--query` against the syntax in `seaworthy probe --list`.

SERVER_NOT_READY:
  meaning: the tested server rejects clients, because it is starting, recovering, busy or shutting down
  example: 'Server postgres://app@db.shop/orders: login failed: the database system is starting up'
  causes:
    - The server has restarted and is still loading or recovering its data.
    - A Redis replica has lost its master, or a script is blocking Redis.
    - An object store is throttling requests.
  fix:
    - Wait, then probe again.
    - If the state does not change, read the server's log with `kubectl logs -n NAMESPACE POD`.

PROBE_ANNOTATION_INVALID:
  meaning: the probe annotations of a Service cannot be used, so the Service was not probed
  example: 'Service billing/ledger: was not probed: Secret billing/absent could not be read'
  causes:
    - The URL in `probe.seaworthy.dev/url` is misspelled, or has an option that annotations may not set.
    - The Secret in `probe.seaworthy.dev/password` does not exist, or Seaworthy may not read it.
  fix:
    - Correct the annotation that the finding names.
    - Grant `get` on the Secret to the account that runs the probes.

SERVER_ADDRESS_DEAD:
  meaning: the tested server has several IP addresses or hosts, and some of them are unreachable
  example: 'Server postgres://app@db.shop/orders: cannot connect to 1 of 3 addresses of the host, such as 10.0.0.7:5432: connection refused'
  causes:
    - DNS still has a record for a server that was removed.
    - One of several servers is down.
  fix:
    - Restore the server at that address, or remove the address from DNS or from the URL.

SERVER_CONNECTIONS:
  meaning: the tested server is at or near its connection limit
  example: 'Server postgres://app@db.shop/orders: 3 of 97 connections available'
  causes:
    - The number of replicas times the pool size of the clients is close to the limit.
    - A client leaks connections.
  fix:
    - Find the clients with the most connections, for example in `pg_stat_activity`, and reduce their pool sizes.
    - Or raise the limit (`max_connections`, `maxclients`, `worker_connections`). The finding is a warning below 20% free and a failure below 5%.

SERVER_READ_ONLY:
  meaning: the tested server is read-only, but the connection URL requires a writable server
  example: 'Server postgres://app@db.shop/orders: the server is a replica or read-only, but target_session_attrs requires a writable server'
  causes:
    - After a failover, the host name still points at the old primary, which is now a replica.
    - The server was switched to read-only mode, for example because its disk is full.
  fix:
    - Point the Service or the DNS record at the current primary.
    - Check `default_transaction_read_only` (PostgreSQL) or `read_only` (MySQL).

SERVER_REPLICATION:
  meaning: a replica of the tested server is lagging, stopped or missing
  example: 'Server postgres://app@db.shop/orders: the primary has 0 streaming replicas, expected 1'
  causes:
    - A replica is down, or cannot connect to the primary.
    - A replica cannot keep up with the writes. A lag of more than 30 seconds is a warning.
    - Replication was stopped manually or by an error.
  fix:
    - Read the replica's log with `kubectl logs -n NAMESPACE POD`.
    - Check the network and the replication credentials between the replica and the primary.

SERVER_LOG_RETAINED:
  meaning: an inactive PostgreSQL replication slot retains more than 1 GiB of write-ahead log (WAL)
  example: 'Server postgres://app@db.shop/orders: inactive replication slot "debezium" retains 12.4 GiB of WAL'
  causes:
    - The replica or change data capture client that used the slot was stopped or removed.
  fix:
    - Restart the consumer of the slot.
    - If the slot is no longer needed, run `SELECT pg_drop_replication_slot('NAME')`.
    - Set `max_slot_wal_keep_size` to limit the retained WAL.

SERVER_AGE:
  meaning: a PostgreSQL server is close to transaction ID wraparound
  example: 'Server postgres://app@db.shop/orders: the oldest transaction ID has an age of 1620 million; writes stop at about 2,100 million (wraparound)'
  causes:
    - A long-running transaction, a prepared transaction or an unused replication slot prevents `VACUUM` from freezing rows.
    - Autovacuum cannot keep up with the writes.
  fix:
    - Look for blockers in `pg_stat_activity`, `pg_prepared_xacts` and `pg_replication_slots`, and end them.
    - Run `VACUUM` on the database with the highest `age(datfrozenxid)`.

SERVER_MEMORY:
  meaning: the tested server is at or near its memory limit
  example: 'Server redis://cache.shop: memory usage is 100% of maxmemory (1.0 GiB, policy noeviction)'
  causes:
    - Redis has the policy `noeviction`, and its keys do not expire.
    - RabbitMQ has raised a memory alarm because messages are piling up.
    - NATS JetStream uses at least 90% of its memory limit.
  fix:
    - Raise the memory limit, or delete data that is not needed.
    - If Redis is used as a cache, set `maxmemory-policy` to a policy that evicts keys, such as `allkeys-lru`.

SERVER_DISK:
  meaning: the tested server cannot write to its disk, or is running out of disk space
  example: 'Server amqp://app@queue.shop: query failed: the AMQP broker blocks clients from publishing messages: low on disk'
  causes:
    - The volume is full, or RabbitMQ has raised an alarm.
    - Redis could not write its RDB or AOF file.
    - NATS JetStream uses at least 90% of its storage limit.
    - An object store returned different content than was written.
  fix:
    - Free disk space, or raise `spec.resources.requests.storage` of the PVC.
    - Check the server's log for I/O errors.

SERVER_PARTITIONS:
  meaning: some Kafka partitions have no leader or are under-replicated
  example: 'Server kafka://bus.shop: 2 partitions below min.insync.replicas, so writes with acks=all fail'
  causes:
    - A broker is down, or its disk is full.
    - A broker cannot keep up with replication.
  fix:
    - List the partitions with `kafka-topics.sh --bootstrap-server HOST:9092 --describe --under-replicated-partitions`.
    - Restart the missing brokers, and check their disks.

SERVER_MEMBERS:
  meaning: a database or message broker cluster has missing members, no leader or no quorum
  example: 'Server kafka://bus.shop: the Kafka cluster has 2 brokers, expected 3'
  causes:
    - Some pods of the Kafka, RabbitMQ, NATS, Redis or MinIO cluster are not running.
    - The members cannot reach each other.
  fix:
    - Find the missing members with `kubectl get pods -n NAMESPACE -o wide`, and read their logs.
    - Check that NetworkPolicies allow traffic between the members.

SERVER_CLOCK:
  meaning: the clocks of the tested S3 server and the local machine differ by more than 5 minutes
  example: 'Server s3://KEY@minio.shop:9000/backups: the server''s clock differs from the local clock by 7 minutes'
  causes:
    - Time synchronization is not running on the client or on the server.
  fix:
    - Check both machines with `timedatectl`, and enable NTP. S3 rejects signed requests when the difference exceeds 15 minutes.

SERVER_CONTRACT:
  meaning: an API does not match its OpenAPI specification, or the specification has a breaking change
  example: 'Server openapi:https://api.shop/openapi.json: GET /orders/{id} was removed'
  causes:
    - A new version removed an operation or a field, changed a type, or added a required parameter.
    - The implementation changed, but the OpenAPI document did not.
  fix:
    - Revert the change, or publish it as a new API version.
    - If all clients have been updated, replace the file that you pass to `--contract`.

SERVER_SLOWER:
  meaning: a load test measured a higher latency or error rate than the baseline measurement
  example: 'Server http://shop-v2.shop: latency or error rate is higher than in the baseline (p95, p99)'
  causes:
    - The new version does more work for each request.
    - The server has less CPU or memory than before, or a dependency is slower.
  fix:
    - See the comparison table for the size of the change. Up to 10% more latency and 0.1 percentage points more errors are tolerated.
    - Profile both versions under the same load.

SERVER_WRITES_LOST:
  meaning: a database confirmed writes during a test, but then lost some of them
  example: 'Server postgres://app@db.shop/orders: the database lost 4 of 312 acknowledged writes'
  causes:
    - Replication is asynchronous, and the failover promoted a replica that was behind.
  fix:
    - Enable synchronous replication, for example with `synchronous_standby_names` in PostgreSQL.
    - Or allow failover only to a replica that is fully caught up.

SERVER_WRITES_PAUSED:
  meaning: the tested database accepted no writes for longer than the limit set by --pause-max
  example: 'Server postgres://app@db.shop/orders: the database accepted no writes for 48 seconds (--pause-max is 30 seconds)'
  causes:
    - Detecting the failure and promoting a replica took too long.
    - The Service or DNS record switched to the new primary too late.
  fix:
    - Read the log of the database's operator to see which part of the failover was slow.
    - If the pause is acceptable, raise `--pause-max`.

DEVICE_UNUSABLE:
  meaning: a GPU is missing, hangs or cannot run a small test program
  example: 'Device 2 (NVIDIA H100): cannot create a CUDA context: CUDA_ERROR_UNKNOWN'
  causes:
    - The GPU has a hardware fault, or needs a reset.
    - Other processes use all of the GPU's memory.
    - The pod has fewer GPUs than `gpu?devices=COUNT` expects.
  fix:
    - Run `nvidia-smi -q` on the node, and search the kernel log for Xid errors.
    - Check `nvidia.com/gpu` in the pod's `resources.limits`.
    - Drain the node, then reset or replace the GPU.

DEVICE_SLOW:
  meaning: a GPU is over 15% slower than the median for identical GPUs in the same machine
  example: 'Device 1 (NVIDIA H100): the GPU test took 40% longer than the median of this GPU model'
  causes:
    - The GPU is throttled because of its temperature or power limit.
    - Another process is using the GPU.
  fix:
    - Check throttling and running processes with `nvidia-smi -q -d PERFORMANCE,TEMPERATURE,PIDS`.

DEVICE_WRONG:
  meaning: a GPU computes wrong results
  example: 'Device 1 (NVIDIA H100): the GPU computed 10 of 5242880 test results incorrectly'
  causes:
    - The GPU or its memory has a hardware fault.
  fix:
    - Stop using the node with `kubectl drain NODE --ignore-daemonsets`.
    - Replace the GPU, and repeat important jobs that ran on it.
