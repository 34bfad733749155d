# The replicated tree: the store, what applies commands to it, and what reads from it.
gem_library(gem_meta_tree
    SOURCES acl.c acl_ip.c apply.c apply_change.c apply_create.c apply_multi.c apply_put.c command.c digest_id.c node_record.c overlay.c read.c quota.c read_worker.c session_table.c state_digest.c
        store.c store_flush.c store_nodes.c store_sessions.c store_undo.c store_verify.c view.c walk.c
    DEPENDS gem_proto gem_runtime)
