# Replicas in the simulator, without servers around them.
gem_unit_test(meta_replica
    SOURCES test_damage.c test_expiry.c test_founding.c test_hostile.c test_identity.c test_member_step.c test_members.c test_membership.c
        test_peer_wire.c test_peers.c test_sessions.c test_snapshots.c test_submit.c test_tickets.c test_votes.c test_space.c
        stage.c stranger.c
    DEPENDS gem_meta_replica gem_sim gem_proto gem_runtime)
