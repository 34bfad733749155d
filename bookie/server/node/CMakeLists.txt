# A whole bookie.
gem_library(gem_bookie_node
    SOURCES admin.c admin_cluster.c admin_files.c admin_json.c admin_ledgers.c admin_marks.c admin_read_only.c admin_recovery.c admin_reply.c admin_sanity.c admin_upkeep.c
        bk_config.c bk_foreign.c bk_options.c bk_security.c background.c cookie_paths.c cookies.c disks.c drain.c epoch.c cookie_check.c identity.c latency_metrics.c layout.c metrics.c migration.c
        node.c read_only.c registrar.c disk_reserve.c serve.c sessions.c storage.c
        salvage.c shard.c shard_config.c shard_repair.c shard_visit.c shards.c
    DEPENDS gem_bookie_integrity gem_bookie_upkeep gem_bookie_protocol gem_bookie_core gem_bookie_store gem_bookie_journal
        gem_meta_client gem_proto gem_runtime)
gem_planted_bugs(gem_bookie_node shards.c storage.c)
