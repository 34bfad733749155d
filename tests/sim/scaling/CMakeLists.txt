# Load follows six whole brokers that come and go (peaks.h).
gem_sim_test(scaling
    SOURCES peaks.c test_amqp.c test_kafka.c test_mqtt.c test_pulsar.c ../kafka/client.c ../kafka/link.c ../kafka/requests.c
        ../mqtt/device.c ../mqtt/device_session.c ../service/cluster.c ../ledger/founder.c ../ledger/nodes.c ../ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
