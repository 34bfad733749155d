# The bookie's journal: lives on both machines, and crashes, damage and failures in the simulator.
gem_unit_test(bookie_journal
    SOURCES
        fixture.c test_crash.c test_damage.c test_failure.c test_format.c test_group_wait.c
        test_journal.c test_limits.c
        ${PROJECT_SOURCE_DIR}/tests/sim/machine/disk_world.c
    DEPENDS gem_bookie_journal_planted gem_sim gem_runtime)
