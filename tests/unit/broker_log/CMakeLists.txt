gem_unit_test(broker_log
    SOURCES test_acks.c test_acks_record.c test_close_queue.c test_ledger_list.c test_ledger_walk.c test_pages.c test_record_codec.c test_scan.c test_tail.c test_window.c
    DEPENDS gem_test_lib gem_broker_managed gem_proto gem_runtime)
if(TARGET unit_broker_log)
    target_link_options(unit_broker_log PRIVATE -Wl,--wrap=meta_record_follow -Wl,--wrap=meta_record_read
        -Wl,--wrap=managed_ledger_read)
endif()
