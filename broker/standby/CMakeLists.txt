# The copy of a whole cluster in a standby cluster.
gem_library(gem_broker_standby
    SOURCES bookies.c changes.c compare.c copies.c drill.c drill_cut.c entries.c export.c follower.c journal.c link.c membership.c objects.c pair.c probe.c
        report.c requests.c role.c series.c settings.c source.c state.c status.c tail.c takeover.c token.c transitions.c verdict.c waits.c
    DEPENDS gem_broker_backup gem_broker_restore gem_broker_offload gem_broker_config gem_broker_storage gem_broker_base gem_ledger gem_proto gem_runtime)
gem_planted_bugs(gem_broker_standby compare.c source.c state.c takeover.c transitions.c)
