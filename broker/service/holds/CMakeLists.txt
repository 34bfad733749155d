# Subscriptions that keep entries for readers without a cursor.
gem_library(gem_broker_holds
    SOURCES holds.c wire.c
    DEPENDS gem_broker_rpc gem_broker_service gem_broker_features gem_broker_topic gem_proto gem_runtime)
