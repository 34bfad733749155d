# Backups in a bucket or a folder: their format, and clusters that are restored from them.
gem_library(gem_broker_backup_format
    SOURCES fields.c key.c manifest.c piece.c place.c roster.c snapshot.c
    DEPENDS gem_broker_objects gem_proto gem_runtime)
gem_library(gem_broker_restore
    SOURCES jump.c refill.c restore_fetch.c restore_tree.c restored.c source.c
    DEPENDS gem_broker_backup_format gem_broker_offload gem_broker_managed gem_ledger gem::jansson)
