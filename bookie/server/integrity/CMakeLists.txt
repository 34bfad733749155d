# Finding out what a bookie has lost.
gem_library(gem_bookie_integrity
    SOURCES ledger_tree.c loss_check.c loss_report.c watermark.c
    DEPENDS gem_bookie_protocol gem_bookie_store gem_meta_client gem_proto gem_runtime)
