# The log of a topic over ledgers, and its cursors.
gem_library(gem_broker_managed
    SOURCES absence.c acks.c acks_record.c close_queue.c cursor.c cursor_numbers.c cursor_open.c cursor_positions.c cursor_write.c record_writer.c managed_append.c
        managed_close.c managed_delete.c managed_handles.c managed_info.c managed_jobs.c managed_mirror.c managed_open.c
        managed_probe.c managed_properties.c managed_read.c managed_release.c managed_rollover.c managed_shadow.c shadow_record.c managed_read_cache.c managed_stats.c managed_tail.c
        managed_tenant.c managed_tiers.c managed_trim.c window.c thinning.c source.c intent.c origin.c ledger_dates.c ledger_list.c record_codec.c record_room.c
        kept/guard.c kept/kept.c
        readers/scan.c readers/scattered_read.c
        pages/disposal.c pages/pages.c pages/paging.c pages/rows.c pages/spans.c pages/summary.c pages/table.c pages/walk.c
    DEPENDS gem_broker_base gem_ledger gem_bookie_client gem_meta_client gem_proto gem_runtime gem::jansson)
