// Replaces HTTP requests in programs that never send any, such as applications with the client
// library.
#include "runtime/real/fetch_curl.h"

static void fetch_start_unsupported(struct rt_fetch *fetch) {
    rt_fetch_finished(fetch, rt_why_set(&fetch->why, RT_EUNSUPPORTED, "no HTTP client"));
}

static void fetch_cancel_unsupported(struct rt_fetch *fetch) {
    (void)fetch;
}

const struct rt_fetch_backend *real_fetch_backend(void) {
    static const struct rt_fetch_backend backend = {fetch_start_unsupported,
                                                    fetch_cancel_unsupported};
    return &backend;
}

void real_fetches_close(struct rt_machine *machine) {
    (void)machine;
}
