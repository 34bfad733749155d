# Code that tests in several folders share.
gem_library(gem_test_lib
    SOURCES
        assertions.c batches.c certificates.c conformance_crowd.c conformance_file.c conformance_file_cases.c
        conformance_file_checks.c conformance_http.c conformance_http_talks.c
        conformance_kv.c conformance_kv_async.c conformance_kv_data.c conformance_kv_iter.c
        conformance_kv_store.c conformance_loop.c conformance_stream.c
        conformance_stream_cases.c conformance_stream_ends.c hand_machine.c harness.c
        harness_sim.c kafka_samples.c s3_http.c s3_server.c seeds.c zookeeper_formats.c
    DEPENDS gem_sim gem_proto gem_runtime)
if(TARGET gem_test_lib AND TARGET gem::criterion)
    target_include_directories(gem_test_lib SYSTEM PRIVATE ${GEMINGA_CRITERION_INCLUDE})
endif()
