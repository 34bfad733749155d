# The MQTT front that runs alone.
gem_library(gem_broker_mqtt_front
    SOURCES brokers.c config.c host.c rules_mirror.c web.c
    DEPENDS gem_broker_node gem_broker_mqtt gem_broker_auth gem_broker_config gem_client gem_runtime)
