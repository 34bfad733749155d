# Where entries live: write cache, ledger files of extents, index, table of ledgers.
gem_library(gem_bookie_store
    SOURCES
        common.c compaction.c delete.c dirs.c entries.c extent.c files.c flags.c flush.c flush_commit.c flush_fill.c flush_start.c
        flush_work.c drop_extent.c index.c ledger_file.c ledgers.c loads.c open.c read_cache.c reads.c rebuild.c removal.c live_extents.c store.c verify.c view.c extent_scan.c write_cache.c
        compression.c direct.c direct_batch.c direct_files.c direct_replay.c direct_tail.c pace.c single_read.c
        commit.c open_files.c salvage.c
    DEPENDS gem_proto gem_runtime)
gem_planted_bugs(gem_bookie_store direct.c)
