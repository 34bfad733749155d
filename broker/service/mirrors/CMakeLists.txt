# Subscriptions that show where a consumer group is.
gem_library(gem_broker_mirrors
    SOURCES commits.c last_commits.c log_start.c mirrors.c
    DEPENDS gem_broker_rpc gem_broker_service gem_broker_features gem_broker_topic gem_runtime)
