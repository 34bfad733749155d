# Backups of a running cluster.
gem_library(gem_broker_backup
    SOURCES base.c checkpoint.c cut.c fallback.c fetch.c member.c pin.c plan.c prune.c reader.c renumber.c run.c scrub.c service.c tree.c trial.c upload.c verify.c
    DEPENDS gem_broker_backup_format gem_broker_config gem_broker_topic_policies gem_broker_owners gem_broker_storage gem_broker_base gem_ledger gem_proto gem_runtime)
