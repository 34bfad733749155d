# The entry store: cases on both machines, crashes and damage in the simulator.
gem_unit_test(bookie_store
    SOURCES fixture.c history.c test_compaction.c test_crash.c test_extent.c test_faults.c test_reads.c test_rebuild.c test_store.c test_write_cache.c
        direct_puts.c test_direct.c test_direct_crash.c test_compression.c test_pace.c test_spans.c test_single_read.c test_finder.c ${PROJECT_SOURCE_DIR}/tests/sim/machine/disk_world.c
    DEPENDS gem_test_lib gem_bookie_store gem_sim gem_proto gem_runtime
    TIMEOUT 400)
