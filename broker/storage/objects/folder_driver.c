// Threads and time-outs of the driver "filesystem".
//
// While a network share is away, each call on it hangs, perhaps for ever. So a request runs on a
// thread of its own and works on copies of its operands. If that takes too long, the request fails
// and the thread is left alone until the share is back. Once all threads of a store hang, other
// requests fail at once. Nothing else in the broker waits for them.
#include <string.h>

#include "broker/storage/objects/folder.h"
#include "runtime/work.h"

enum { CALLS_MAX = 2 };       // threads of a store
#define GRACE_NS RT_NS_PER_S  // for a call that was canceled

struct folder {
    char *path, *mark_id;
    enum object_marking marking;
    uint64_t timeout_ns;
    bool is_marked, is_closed;
    unsigned running;        // number of threads
    unsigned hanging;        // those whose request was given up
    struct rt_list waiting;  // struct call
};

struct call {
    struct folder *folder;
    struct object_request *request;  // NULL: it was given up
    struct object_request own;       // copies of its operands, and the answer
    struct rt_arena arena;           // for the copies
    struct folder_job job;
    struct rt_work work;
    struct rt_list link;
    struct rt_timer timer;
    bool is_running;
    rt_err err;
};

static void call_free(struct call *call) {
    rt_timer_cancel(&call->timer);
    rt_arena_fini(&call->arena);
    rt_arena_fini(&call->job.arena);
    object_request_fini(&call->own);
    rt_free(call);
}

static void folder_free(struct folder *folder) {
    rt_free(folder->path);
    rt_free(folder->mark_id);
    rt_free(folder);
}

// RUNNING

static void operands_copy(struct call *call) {
    const struct object_request *from = call->request;
    struct rt_arena *arena = &call->arena;
    struct object_field *fields = rt_arena_zero(arena, from->metadata_count + 1, sizeof(*fields));
    for (size_t i = 0; i < from->metadata_count; i++) {
        fields[i].name = rt_arena_text(arena, rt_bytes_of(from->metadata[i].name));
        fields[i].value = rt_arena_text(arena, rt_bytes_of(from->metadata[i].value));
    }
    call->own = (struct object_request){
        .verb = from->verb,
        .key = rt_arena_text(arena, rt_bytes_of(from->key)),
        .after = from->after ? rt_arena_text(arena, rt_bytes_of(from->after)) : NULL,
        .is_one = from->is_one,
        .metadata = fields,
        .metadata_count = from->metadata_count,
        .body = rt_arena_copy(arena, from->body),
        .offset = from->offset,
        .memory = from->memory ? rt_arena_alloc(arena, from->size) : NULL,
        .size = from->size};
}

static void call_perform(struct rt_work *work) {
    struct call *call = rt_container_of(work, struct call, work);
    struct rt_why *why = &call->own.why;
    call->err = folder_perform(&call->job);
    if (call->err && !why->text[0]) rt_why_write(why, "%s", rt_err_text(call->err));
}

static void on_call_done(struct rt_work *work);

static void waiting_calls_start(struct folder *folder, struct rt_loop *loop) {
    while (folder->running < CALLS_MAX && !rt_list_is_empty(&folder->waiting)) {
        struct call *call = rt_container_of(rt_list_pop_front(&folder->waiting), struct call, link);
        folder->running++;
        operands_copy(call);
        call->is_running = true;
        call->job = (struct folder_job){.request = &call->own,
                                        .machine = rt_loop_machine(loop),
                                        .folder = folder->path,
                                        .mark = {folder->mark_id, folder->marking},
                                        .is_marked = folder->is_marked};
        rt_timer_after(&call->timer, folder->timeout_ns);
        rt_work_submit_detached(&call->work, loop, call_perform, on_call_done, "objects.folder");
    }
}

static void answer_move(struct object_request *request, struct object_request *own) {
    object_request_fini(request);
    request->answer = own->answer;
    request->why = own->why;
    if (own->answer.read_size) memcpy(request->memory, own->memory, own->answer.read_size);
    own->answer = (struct object_answer){0};
}

static void on_call_done(struct rt_work *work) {
    struct call *call = rt_container_of(work, struct call, work);
    struct folder *folder = call->folder;
    struct object_request *request = call->request;
    struct rt_loop *loop = work->loop;  // `work` is freed with the call
    rt_err err = call->err;
    folder->is_marked |= call->job.is_marked;
    folder->running--;
    folder->hanging -= !request;
    if (request) answer_move(request, &call->own);
    call_free(call);
    if (folder->is_closed && !folder->running) return folder_free(folder);
    waiting_calls_start(folder, loop);
    if (request) object_request_answered(request, err);
}

// GIVING UP

static void call_fail(struct call *call) {
    struct object_request *request = call->request;
    rt_why_write(&request->why, "%s does not answer: is the share available?", call->folder->path);
    if (call->is_running) {
        call->request = NULL;
        call->folder->hanging++;
    } else {
        rt_list_remove(&call->link);
        call_free(call);
    }
    object_request_answered(request, RT_ETIMEDOUT);
}

// If all threads hang now, the requests that wait for one fail, too, each in a turn of its own.
static void on_timeout(struct rt_timer *timer) {
    struct call *call = rt_container_of(timer, struct call, timer);
    struct folder *folder = call->folder;
    if (call->is_running && folder->hanging + 1 == CALLS_MAX) {
        rt_list_each (node, &folder->waiting)
            rt_timer_after(&rt_container_of(node, struct call, link)->timer, 0);
    }
    call_fail(call);
}

// THE DRIVER

static void folder_send(struct object_request *request) {
    struct folder *folder = request->store->state;
    struct rt_loop *loop = request->store->loop;
    struct call *call = RT_NEW(struct call);
    call->folder = folder;
    call->request = request;
    request->transfer = call;
    rt_timer_init(&call->timer, loop, on_timeout, "objects.folder");
    rt_list_push_back(&folder->waiting, &call->link);
    if (folder->hanging == CALLS_MAX) rt_timer_after(&call->timer, 0);
    waiting_calls_start(folder, loop);
}

static void folder_cancel(struct object_request *request) {
    struct call *call = request->transfer;
    rt_timer_after(&call->timer, call->is_running ? GRACE_NS : 0);
}

static rt_err folder_open(struct object_store *store, const struct object_store_settings *settings,
                          struct rt_why *why) {
    static const char scheme[] = "file://";
    const char *path = settings->folder ? settings->folder : "";
    if (strncmp(path, scheme, sizeof(scheme) - 1) == 0) path += sizeof(scheme) - 1;
    if (path[0] != '/') {
        return rt_why_set(why, RT_EINVAL, "'%s' is not the absolute path of a mounted folder",
                          strchr(path, '@') ? "a URL with a login" : path);
    }
    struct folder *folder = store->state = RT_NEW(struct folder);
    rt_list_init(&folder->waiting);
    store->bucket = rt_strdup(path);
    for (size_t end = strlen(path); end > 1 && path[end - 1] == '/'; end--)
        store->bucket[end - 1] = '\0';
    folder->path = rt_strdup(store->bucket);
    folder->timeout_ns = 2 * store->wait_timeout_ns;
    return RT_OK;
}

void object_store_mark(struct object_store *store, struct object_mark mark) {
    if (store->driver != &object_driver_folder) return;
    struct folder *folder = store->state;
    folder->mark_id = mark.id ? rt_strdup(mark.id) : NULL;
    folder->marking = mark.marking;
}

static void folder_close(struct object_store *store) {
    struct folder *folder = store->state;
    folder->is_closed = true;
    if (!folder->running) folder_free(folder);
}

const struct object_driver object_driver_folder = {.name = "filesystem",
                                                   .open = folder_open,
                                                   .close = folder_close,
                                                   .send = folder_send,
                                                   .cancel = folder_cancel};
