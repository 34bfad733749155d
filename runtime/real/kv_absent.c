// Replaces the key-value store in programs that are linked without RocksDB, such as applications
// with the client library. Opening a store fails.
#include "runtime/real/kv_rocksdb.h"

static rt_err kv_open_unsupported(struct rt_machine *machine, const char *path,
                                  const struct rt_kv_options *options, struct rt_kv **kv,
                                  struct rt_why *why) {
    (void)machine;
    (void)options;
    (void)kv;
    return rt_why_set(why, RT_EUNSUPPORTED, "%s: this program has no key-value store", path);
}

const struct rt_kv_backend *real_kv_backend(void) {
    static const struct rt_kv_backend backend = {.open = kv_open_unsupported};
    return &backend;
}
