# Moving the tree from ZooKeeper's files and back to them.
gem_library(gem_meta_move
    SOURCES catch_up.c copy.c copy_checks.c export.c export_member.c export_write.c import.c import_choice.c
        given_tree.c import_target.c marks.c standalone_store.c zk_files.c zk_log.c zk_snapshot.c
    DEPENDS gem_meta_replica gem_meta_log gem_meta_tree gem_proto gem_runtime)
