# What a bookie does with a request: keys, fencing, adds, reads, LACs.
gem_library(gem_bookie_core
    SOURCES add.c append.c call.c core.c core_ledger.c fence.c recently_deleted.c lac.c poll.c read.c records.c replay.c
    DEPENDS gem_bookie_store gem_bookie_journal gem_proto gem_runtime)
gem_planted_bugs(gem_bookie_core append.c)
