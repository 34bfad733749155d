# The bookie's write-ahead log.
gem_library(gem_bookie_journal
    SOURCES areas.c begin.c format.c group_wait.c journal.c reader.c recover.c recover_scan.c replay.c
        segments.c upkeep.c view.c writer.c
    DEPENDS gem_runtime)
gem_planted_bugs(gem_bookie_journal writer.c)
