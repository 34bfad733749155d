#include "runtime/fetch.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

#include "runtime/backend.h"

static const struct rt_fetch_backend *backend_of(const struct rt_loop *loop) {
    return rt_loop_machine(loop)->backend->fetches;
}

static void on_fetch_done(struct rt_task *task) {
    struct rt_fetch *fetch = rt_container_of(task, struct rt_fetch, task);
    fetch->done(fetch, fetch->err);
}

void rt_fetch_start(struct rt_fetch *fetch, struct rt_loop *loop) {
    assert(rt_loop_is_current(loop));
    fetch->loop = loop;
    fetch->status = 0;
    fetch->memory_used = 0;
    fetch->fields = fetch->answer = (struct rt_buf){0};
    fetch->why.text[0] = '\0';
    fetch->next = NULL;
    fetch->transfer = NULL;
    fetch->err = RT_OK;
    fetch->canceled = false;
    rt_task_init(&fetch->task, on_fetch_done, "fetch");
    backend_of(loop)->start(fetch);
}

void rt_fetch_finished(struct rt_fetch *fetch, rt_err err) {
    fetch->err = err;
    rt_post(fetch->loop, &fetch->task);
}

void rt_fetch_cancel(struct rt_fetch *fetch) {
    assert(rt_loop_is_current(fetch->loop));
    backend_of(fetch->loop)->cancel(fetch);
}

void rt_fetch_fini(struct rt_fetch *fetch) {
    rt_buf_fini(&fetch->fields);
    rt_buf_fini(&fetch->answer);
}

static struct rt_bytes trim(const char *at, const char *end) {
    while (at < end && (*at == ' ' || *at == '\t')) at++;
    while (end > at && (end[-1] == ' ' || end[-1] == '\t' || end[-1] == '\r')) end--;
    return RT_BYTES(at, (size_t)(end - at));
}

struct rt_bytes rt_fetch_field(const struct rt_fetch *fetch, const char *name) {
    size_t size = strlen(name);
    const char *at = (const char *)fetch->fields.data, *end = at + fetch->fields.size;
    while (at < end) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        if (!line_end) line_end = end;
        if ((size_t)(line_end - at) > size && at[size] == ':' && strncasecmp(at, name, size) == 0)
            return trim(at + size + 1, line_end);
        at = line_end + 1;
    }
    return (struct rt_bytes){0};
}
