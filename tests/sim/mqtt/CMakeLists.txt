# MQTT's listener on two whole brokers (scene.h).
file(GLOB sources CONFIGURE_DEPENDS *.c)
gem_sim_test(mqtt
    SOURCES ${sources} ../service/cluster.c ../ledger/founder.c ../ledger/nodes.c ../ledger/stack.c
    DEPENDS gem_broker_node gem_broker_mqtt gem_broker_config gem_client gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
if(TARGET sim_mqtt)
    target_link_options(sim_mqtt PRIVATE -Wl,--wrap=broker_remote_call_start,--wrap=mqtt_migration_start)
endif()
