// Certificates expire and are replaced in place, often by a program that cannot notify us. So a
// handshake checks the files if the last check is long enough ago.
#include <string.h>
#include <sys/stat.h>

#include "runtime/log.h"
#include "runtime/loop.h"
#include "runtime/mem.h"
#include "runtime/tls/tls_private.h"

enum { RENEW_MS = 10000 };

void rt_tls_files_stat(const struct rt_tls *tls, uint64_t seen[RT_TLS_FILES][3]) {
    const char *const files[RT_TLS_FILES] = {tls->cert_file, tls->key_file, tls->ca_file,
                                             tls->key_password_file, tls->ca_password_file};
    memset(seen, 0, sizeof(seen[0]) * RT_TLS_FILES);
    for (size_t i = 0; i < RT_TLS_FILES; i++) {
        struct stat status;
        // Missing files are reported when they are read.
        if (!files[i] || stat(files[i], &status) != 0) continue;
        seen[i][0] = (uint64_t)status.st_ino;
        seen[i][1] = (uint64_t)status.st_size;
        seen[i][2] =
            (uint64_t)status.st_mtim.tv_sec * RT_NS_PER_S + (uint64_t)status.st_mtim.tv_nsec;
    }
}

static void certificates_reload_if_changed(struct rt_tls_context *context) {
    uint64_t seen[RT_TLS_FILES][3];
    struct rt_tls_made *made;
    struct rt_why why = {{0}};
    const char *file =
        context->options.cert_file ? context->options.cert_file : context->options.ca_file;
    rt_tls_files_stat(&context->options, seen);
    if (memcmp(seen, context->seen, sizeof(seen)) == 0) return;
    memcpy(context->seen, seen, sizeof(seen));
    rt_err err = rt_tls_make(&context->options, context->server, &made, &why);
    if (err) {  // the files may be half written; their next change triggers another attempt
        rt_log_warn("tls", "certificates not renewed, the old ones stay in use reason=\"%s\"",
                    why.text);
        return;
    }
    made->older = atomic_load(&context->made);
    atomic_store(&context->made, made);
    // Sessions created from now on use the new certificates.
    if (atomic_load(&context->readers) == 0) {
        rt_tls_made_free(made->older);
        made->older = NULL;
    }
    rt_log_info("tls", "certificates were renewed file=%s", file);
}

void rt_tls_files_reload_if_due(struct rt_tls_context *context, uint64_t now_ns) {
    uint64_t every_ms = context->options.renew_ms ? context->options.renew_ms : RENEW_MS;
    if (atomic_exchange(&context->looking, true)) return;  // another loop is checking
    bool is_due = context->looked_ns && now_ns - context->looked_ns >= every_ms * RT_NS_PER_MS;
    if (is_due) certificates_reload_if_changed(context);
    if (is_due || !context->looked_ns) context->looked_ns = now_ns;
    atomic_store(&context->looking, false);
}

SSL *rt_tls_session_new(struct rt_tls_context *context, uint64_t now_ns) {
    rt_tls_files_reload_if_due(context, now_ns);
    atomic_fetch_add(&context->readers, 1);
    SSL *ssl = SSL_new(atomic_load(&context->made)->ssl);
    atomic_fetch_sub(&context->readers, 1);
    return ssl;
}
