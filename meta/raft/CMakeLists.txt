# Raft as a pure state machine: events in, effects out.
gem_library(gem_meta_raft
    SOURCES append.c commit.c config.c config_history.c core.c effects.c election.c entry.c
        log_view.c membership.c open.c progress.c quorum.c read_index.c replication.c role.c
        sending.c snapshot_receive.c snapshot_send.c transfer.c
    DEPENDS gem_runtime)
gem_planted_bugs(gem_meta_raft append.c commit.c core.c election.c log_view.c membership.c open.c quorum.c
    read_index.c replication.c sending.c)
