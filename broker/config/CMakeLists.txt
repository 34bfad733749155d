# broker.conf.
gem_library(gem_broker_config 
    SOURCES
        adjustable.c foreign_load.c foreign_metrics.c foreign_security.c foreign_serving.c
        foreign_storage.c functions.c listeners.c network.c offload.c options.c settings.c stores.c tls.c
    DEPENDS gem_broker_base gem_broker_offload gem_broker_topic gem_meta_client gem_runtime)
gem_library(gem_broker_log_configs SOURCES log_configs.c DEPENDS gem_proto gem_runtime gem::jansson)
