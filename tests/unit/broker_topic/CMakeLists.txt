gem_unit_test(broker_topic
    SOURCES
        test_admission.c
        test_entry.c
        test_keys.c
        test_pulsar_codes.c
        test_loading.c
        test_messages.c
        test_names.c
        test_partitions.c
        test_places.c
        test_ordinal_set.c
        test_ordinals.c
        test_search.c
        test_sequences.c test_source_positions.c
        test_stats.c
        test_trend_series.c
    DEPENDS gem_test_lib gem_broker_features gem_broker_topic gem_proto gem_runtime)
if(TARGET unit_broker_topic)
    foreach(name meta_record_read meta_record_follow meta_record_list meta_records_unwatch
            topic_policies_get managed_ledger_open)
        target_link_options(unit_broker_topic PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()
