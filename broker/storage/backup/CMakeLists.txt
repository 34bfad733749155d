# Backups in a bucket or a folder: their format, and clusters that are restored from them.
gem_library(gem_broker_backup_format
    SOURCES fields.c manifest.c piece.c place.c snapshot.c
    DEPENDS gem_broker_objects gem_proto gem_runtime)
