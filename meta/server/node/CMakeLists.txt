# A whole metadata node.
gem_library(gem_meta_node
    SOURCES admin.c admin_cluster.c admin_commands.c admin_json.c admin_members.c admin_rights.c admin_settings.c jaas.c metrics.c node.c
            zoo_config.c zoo_foreign.c zoo_java.c zoo_options.c
    DEPENDS gem_meta_move gem_meta_zk gem_meta_replica gem_runtime_crypt gem_runtime)
