# The ports, the buffers and the real machine behind them; runtime/sim is the simulated one.
gem_library(gem_runtime
    SOURCES
        accounts/accounts.c accounts/fair_queue.c accounts/quota.c accounts/turns.c address.c arena.c budget.c bytes.c cgroup.c codec.c dir.c err.c escape.c fetch.c file.c frame.c hash.c heap.c kv.c
        log.c log_format.c log_repeats.c loop.c machine.c mem.c nng_socket.c random.c slab.c slice_queue.c stream.c stream_budget.c
        stream_inproc.c stream_input.c stream_limits.c stream_listen.c stream_output.c timer.c utf8.c work.c
        ip.c proxy_header.c stream_proxy.c http/http_peer.c
        config/config.c config/config_file.c config/config_flags.c config/config_given.c config/config_names.c
        config/config_parse.c config/config_print.c config/config_reference.c config/config_value.c
        config/config_memory.c config/config_other_servers.c config/nearest.c
        digest/crc32.c digest/crc32c.c digest/crc32c_copy.c digest/crc32c_join.c digest/crc32c_wide.c digest/md5.c digest/seal.c digest/sha1.c digest/sha256.c digest/siphash.c
        resolve.c real/resolve_host.c real/splice_tcp.c
        http/http_body.c http/http_client.c http/http_forward.c http/http_forward_fields.c http/http_response.c http/http_url.c http/websocket_frames.c
        http/http_conn.c http/http_gate.c http/http_inner.c http/http_origin.c http/http_parse.c http/http_reply.c
        http/http_request.c http/http_route.c http/http_server.c http/metrics_http.c
        http/metrics_port.c
        metrics/histogram.c metrics/machine_metrics.c metrics/metrics.c metrics/metrics_format.c metrics/scarcity.c
        real/allocator.c real/code.c real/detached_work.c real/dial_tcp.c real/dir_posix.c real/file_pool.c real/file_posix.c
        real/file_thread.c real/host.c real/host_disk.c real/host_name.c real/latch.c
        real/listener_tcp.c real/loop_thread.c real/machine.c real/measure.c real/poller.c real/process.c
        real/process_metrics.c real/reaper.c real/resolver.c real/service.c real/signals.c real/socket_file.c
        real/stream_tcp.c real/terminal.c real/thread.c real/tls/expiry.c real/work_pool.c
        small_file.c text/base64.c text/base64_wide.c text/form.c text/pattern.c text/pattern_compiler.c
        text/text_file.c text/time_text.c
        tls/tls_context.c tls/tls_jks.c tls/tls_jwk.c tls/tls_keys.c tls/tls_renew.c tls/tls_rules.c tls/tls_store.c
        tls/tls_issue.c tls/tls_stream.c tls/tls_subject.c tls/tls_verify.c
        compression/framing.c compression/gunzip.c
        damage/damage.c damage/damage_log.c
        json/json.c json/load.c json/strings.c json/write.c
        login/login_budget.c
    DEPENDS gem::lz4 gem::snappy gem::zlib gem::zstd gem::ssl gem::crypto gem::jansson)

# The client library is made of these objects, too.
gem_library(gem_runtime_absent SOURCES real/fetch_absent.c real/kv_absent.c real/nng/absent.c)
gem_position_independent(gem_runtime gem_runtime_absent)

if(NOT GEMINGA_SERVER)
    return()
endif()

# The key-value store of the real machine. Each of the two libraries needs the other.
gem_library(gem_runtime_kv
    SOURCES
        real/kv_rocksdb.c real/kv_rocksdb_data.c real/kv_rocksdb_error.c real/kv_rocksdb_flush.c
        real/kv_rocksdb_iter.c real/kv_rocksdb_options.c
    DEPENDS gem::rocksdb)
gem_link(gem_runtime_kv gem_runtime)
gem_link(gem_runtime gem_runtime_kv)

gem_library(gem_runtime_crypt SOURCES digest/password_hash.c DEPENDS gem_runtime gem::crypt)

# HTTP requests. libcurl is loaded with the first one, so only its headers are needed here.
gem_library(gem_runtime_fetch
    SOURCES real/fetch_curl.c real/fetch_library.c http/fetch_signature.c)
target_include_directories(gem_runtime_fetch SYSTEM PRIVATE "${GEMINGA_CURL_INCLUDE}")
gem_link(gem_runtime_fetch gem_runtime)
gem_link(gem_runtime gem_runtime_fetch)

# Sockets of nng's protocols.
gem_library(gem_runtime_nng
    SOURCES real/nng/backend.c real/nng/inbox.c real/nng/library.c real/nng/outbox.c real/nng/relay.c
    DEPENDS gem::nng)
gem_link(gem_runtime_nng gem_runtime)
gem_link(gem_runtime gem_runtime_nng)

# rocksdb/version.h is C++, so its number reaches the one C file that shows it as a definition.
file(STRINGS "${GEMINGA_ROCKSDB_INCLUDE}/rocksdb/version.h" numbers
    REGEX "^#define ROCKSDB_(MAJOR|MINOR|PATCH) [0-9]+")
string(REGEX MATCHALL "[0-9]+" numbers "${numbers}")
list(JOIN numbers "." version)
set_source_files_properties(real/host.c PROPERTIES
    COMPILE_DEFINITIONS "GEMINGA_ROCKSDB_VERSION=\"${version}\"")

gem_folders(sim)
