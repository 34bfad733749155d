# Benchmarks that `./bench NAME` builds and runs.
gem_bench(runtime
    SOURCES
        bench_append.c bench_loops.c bench_runtime.c bench_sim.c echo_epoll.c echo_nng.c echo_ours.c
    DEPENDS gem_sim gem_runtime)
target_link_libraries(bench_runtime PRIVATE gem::nng)
gem_bench(meta
    SOURCES bench_client.c bench_meta.c bench_meta_conn.c bench_meta_load.c
    DEPENDS gem_runtime)
gem_bench(bookie SOURCES bench_bookie.c bench_client.c DEPENDS gem_runtime)
gem_bench(bookie_journal SOURCES bench_bookie_journal.c DEPENDS gem_bookie_journal gem_runtime)
gem_bench(ledger SOURCES bench_ledger.c bench_client.c DEPENDS gem_runtime)
add_dependencies(bench_ledger ledger_client)
gem_bench(pulsar SOURCES bench_client.c bench_pulsar.c DEPENDS gem_runtime)
gem_bench(proxy SOURCES bench_client.c bench_proxy.c DEPENDS gem_runtime)
gem_bench(trace SOURCES bench_client.c bench_trace.c DEPENDS gem_runtime)
gem_bench(halves SOURCES bench_client.c bench_halves.c DEPENDS gem_runtime)
gem_bench(nats SOURCES bench_client.c bench_nats.c DEPENDS gem_runtime)
gem_bench(mqtt SOURCES bench_client.c bench_mqtt.c DEPENDS gem_runtime)
gem_bench(amqp SOURCES bench_client.c bench_amqp.c DEPENDS gem_runtime)
gem_bench(kafka SOURCES bench_client.c bench_kafka.c DEPENDS gem_runtime)
gem_bench(transactions SOURCES bench_client.c bench_transactions.c DEPENDS gem_runtime)
gem_bench(priorities SOURCES bench_client.c bench_priorities.c DEPENDS gem_runtime)
gem_bench(retries SOURCES bench_client.c bench_retries.c DEPENDS gem_runtime)
gem_bench(broker SOURCES bench_broker.c bench_client.c DEPENDS gem_proto gem_runtime)
add_dependencies(bench_pulsar bench_broker)
gem_bench(instructions SOURCES bench_client.c bench_instructions.c DEPENDS gem_runtime)
gem_bench(baseline SOURCES bench_client.c bench_baseline.c DEPENDS gem_runtime)
gem_bench(backup SOURCES bench_client.c bench_backup.c DEPENDS gem_runtime)
gem_bench(filters SOURCES bench_client.c bench_filters.c DEPENDS gem_runtime)
gem_bench(neighbours SOURCES bench_client.c bench_neighbours.c DEPENDS gem_runtime)
gem_bench(users SOURCES bench_client.c bench_users.c DEPENDS gem_runtime)
gem_bench(restore SOURCES bench_client.c bench_restore.c DEPENDS gem_runtime)
gem_bench(store SOURCES bench_client.c bench_store.c DEPENDS gem_runtime)
