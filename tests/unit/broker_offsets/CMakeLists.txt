gem_unit_test(broker_offsets SOURCES test_chunk_ranges.c test_segments.c
    DEPENDS gem_broker_features gem_broker_forms gem_proto gem_runtime)
if(TARGET unit_broker_offsets)
    foreach(name broker_stats_now_ms managed_ledger_closed_before managed_ledger_row managed_ledger_spans)
        target_link_options(unit_broker_offsets PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
