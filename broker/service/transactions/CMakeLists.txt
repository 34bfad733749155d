# Transactions that the broker runs for clients of other protocols.
gem_library(gem_broker_txn_calls
    SOURCES call_wire.c calls.c in_process.c outcomes.c serving.c
    DEPENDS gem_broker_rpc gem_broker_service gem_broker_transactions gem_proto gem_runtime)
