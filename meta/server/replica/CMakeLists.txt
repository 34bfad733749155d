# One member of the cluster: the Raft core on log, snapshots, peers and state machine.
gem_library(gem_meta_replica
    SOURCES digests.c doubt.c driver.c entries.c expiry.c founding.c identity.c member_requests.c member_step.c members.c peer_frames.c peer_port.c peer_wire.c
        peers.c progress.c repair.c replica.c reserve.c space.c starting.c submit.c upkeep.c wire.c
    DEPENDS gem_meta_log gem_meta_tree gem_meta_raft gem_proto gem_runtime)
