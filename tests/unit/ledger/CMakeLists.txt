# Ledgers without bookies: the state machines rule by rule, and in a model of a whole cluster.
gem_unit_test(ledger
    SOURCES model.c model_clients.c test_model.c test_placement.c test_quorum.c test_racks.c
        test_recovery.c test_writer.c
    DEPENDS gem_ledger_core_planted gem_runtime)
