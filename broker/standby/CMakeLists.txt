# The copy of a whole cluster in a standby cluster.
gem_library(gem_broker_standby
    SOURCES series.c
    DEPENDS gem_broker_backup gem_broker_storage gem_broker_base gem_ledger gem_proto gem_runtime)
