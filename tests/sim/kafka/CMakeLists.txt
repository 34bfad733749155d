# Kafka's listener on two whole brokers (client.h).
file(GLOB sources CONFIGURE_DEPENDS *.c)
gem_sim_test(kafka
    SOURCES ${sources} ../service/cluster.c ../service/fetching.c ../ledger/founder.c ../ledger/nodes.c ../ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
if(TARGET sim_kafka)
    target_link_options(sim_kafka PRIVATE -Wl,--wrap=managed_ledger_read -Wl,--wrap=broker_permit_ask
        -Wl,--wrap=tables_publish -Wl,--wrap=object_get)
endif()
