# The Raft log and the snapshots on disk.
gem_library(gem_meta_log
    SOURCES batch.c block.c claim_file.c closing.c exchange.c hard_state.c hard_state_writes.c loader.c log.c
        log_segments.c manifest.c open.c recover.c recover_scan.c rescue.c segment.c segment_reader.c
        snapshot_install.c snapshot_list.c snapshot_receive.c snapshot_send.c snapshots.c tail.c
        terms.c upkeep.c
    DEPENDS gem_meta_raft gem_runtime)
