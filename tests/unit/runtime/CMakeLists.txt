# The runtime's parts, one by one, and its ports on the real machine.
gem_unit_test(runtime
    SOURCES
        test_account.c test_address.c test_arena.c test_bytes.c test_codec.c config/test_config.c config/test_config_environment.c config/test_config_foreign.c digest/test_crc32.c digest/test_crc32c.c test_err.c
        test_file.c test_file_real.c test_file_threads.c test_frame.c metrics/test_histogram.c metrics/test_scarcity.c
        http/test_http_client.c http/test_http_origin.c http/test_http_parse.c http/test_http_route.c http/test_http_server.c http/test_http_storm.c
        test_kv.c test_kv_real.c test_log.c test_loop.c test_loop_conformance.c test_mem.c test_nng_socket.c
        metrics/test_metrics.c http/test_metrics_http.c config/test_nearest.c text/test_pattern.c test_random.c
        test_keepalive.c test_real_machine.c digest/test_md5.c digest/test_sha1.c test_slab.c test_slice_queue.c test_stream_budget.c test_stream_full.c
        test_cgroup.c config/test_config_memory.c
        test_stream_adopted.c test_stream_busy.c test_stream_inproc.c digest/test_sha256.c
        test_stream_listen.c test_stream_sim.c test_stream_tcp.c tls/test_stream_tls.c
        test_heap.c test_ip.c test_login_budget.c test_stream_crowd.c test_proxy_header.c
        test_timer.c text/test_hex.c text/test_text_file.c tls/test_tls_store.c tls/test_tls_upgrade.c
    DEPENDS gem_example gem_sim gem_runtime
    TIMEOUT 400)

gem_unit_test(runtime_json SOURCES text/test_json.c text/test_base64.c
    DEPENDS gem::jansson gem_runtime)

# Apart, because the suite above seldom fits into CI's budget for ThreadSanitizer.
gem_unit_test(runtime_kv_threads SOURCES test_kv_threads.c DEPENDS gem_runtime)
