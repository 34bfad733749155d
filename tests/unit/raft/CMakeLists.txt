# The Raft core: rule by rule (solo.h), and whole clusters under faults (cluster.h).
gem_unit_test(raft
    SOURCES test_cluster.c test_election.c test_membership.c test_raft_message.c test_read.c
        test_replication.c test_snapshot.c
        chaos.c checks.c cluster.c disk.c node.c solo.c wire.c
    DEPENDS gem_meta_raft_planted gem_proto gem_runtime)
