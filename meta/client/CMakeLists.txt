# The ZooKeeper client: one session on one loop.
gem_library(gem_meta_client
    SOURCES retry.c client.c commands.c connection.c migration.c operations.c outage.c records.c servers.c watches.c
        damage_record.c sasl.c security.c
        mirror.c mirror_copy.c records_change.c session.c size_limit.c
    DEPENDS gem_proto gem_runtime)
