// Sends one request to a store, and retries it while a retry can help.
#include <assert.h>
#include <string.h>

#include "broker/storage/objects/store.h"
#include "runtime/backoff.h"

bool object_key_is_valid(const char *key) {
    size_t size = strlen(key);
    if (size == 0 || size > OBJECT_KEY_MAX || key[size - 1] == '/') return false;
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)key[i] < ' ' || key[i] == 0x7f) return false;
        bool begins = i == 0 || key[i - 1] == '/';
        if (begins && (key[i] == '/' || key[i] == '.')) return false;
    }
    return true;
}

static void answer_clear(struct object_request *request) {
    struct rt_arena arena = request->answer.arena;
    rt_arena_clear(&arena);
    request->answer = (struct object_answer){.arena = arena};
    request->why.text[0] = '\0';
}

void object_request_fini(struct object_request *request) {
    rt_arena_fini(&request->answer.arena);
}

static const char *verb_text(enum object_verb verb) {
    switch (verb) {
    case OBJECT_WRITE: return "writing";
    case OBJECT_UPLOAD_START: return "starting to upload";
    case OBJECT_UPLOAD_PART: return "uploading";
    case OBJECT_UPLOAD_FINISH: return "finishing to upload";
    case OBJECT_UPLOAD_CANCEL: return "removing the unfinished upload of";
    case OBJECT_READ: return "reading";
    case OBJECT_LOOK: return "looking for";
    case OBJECT_REMOVE: return "deleting";
    case OBJECT_LIST: return "listing";
    case OBJECT_LIST_UPLOADS: return "listing unfinished uploads of";
    }
    return "";
}

static bool is_transient(rt_err err) {
    return err == RT_EUNREACHABLE || err == RT_ETIMEDOUT || err == RT_ERESET ||
           err == RT_EREFUSED || err == RT_EBUSY || err == RT_ECLOSED || err == RT_EIO;
}

void object_store_close_if_idle(struct object_store *store) {
    if (!store->closed || store->busy > 0 || !rt_list_is_empty(&store->requests)) return;
    struct rt_task *closed = store->closed;
    struct rt_loop *loop = store->loop;
    store->driver->close(store);
    rt_free(store->bucket);
    rt_free(store);
    rt_defer(loop, closed);
}

static void request_end(struct object_request *request, rt_err err) {
    struct object_store *store = request->store;
    rt_list_remove(&request->link);
    if (is_transient(err)) err = RT_EUNREACHABLE;
    if (err) {
        rt_why_prepend(&request->why, err, "%s: %s %s/%s", store->driver->name,
                       verb_text(request->verb), store->bucket, request->key ? request->key : "");
    }
    store->busy++;  // `done` may close the store
    request->done(request, err);
    store->busy--;
    object_store_close_if_idle(store);
}

static void request_send(struct object_request *request) {
    answer_clear(request);
    request->tries++;
    request->sending = true;
    request->store->driver->send(request);
}

static void timer_fire(struct rt_timer *timer) {
    struct object_request *request = rt_container_of(timer, struct object_request, timer);
    if (request->canceled) {
        request_end(request, RT_ECANCELED);
    } else if (request->key && request->verb < OBJECT_LIST && !object_key_is_valid(request->key)) {
        request_end(request, rt_why_set(&request->why, RT_EINVAL, "not a valid key"));
    } else {
        request_send(request);
    }
}

// The first try, too, starts in the next turn, so that no completion runs within the starting call.
void object_request_start(struct object_request *request) {
    struct object_store *store = request->store;
    assert(rt_loop_is_current(store->loop));
    rt_list_push_back(&store->requests, &request->link);
    rt_timer_init(&request->timer, store->loop, timer_fire, "object.request");
    request->since_ns = rt_loop_now(store->loop);
    request->canceled = store->closed && request->verb != OBJECT_UPLOAD_CANCEL;
    rt_timer_after(&request->timer, 0);
}

void object_request_cancel(struct object_request *request) {
    request->canceled = true;
    if (!request->sending) {
        rt_timer_after(&request->timer, 0);
    } else if (request->store->driver->cancel) {
        request->store->driver->cancel(request);
    }
}

// Whether the request has waited too long. Never true for the first attempt of an upload's part or
// finish: one attempt can take longer than the timeout, and a failure would cost the whole upload.
static bool is_timed_out(const struct object_request *request, uint64_t then_ns) {
    bool is_long = request->verb == OBJECT_UPLOAD_PART || request->verb == OBJECT_UPLOAD_FINISH;
    if (is_long && request->tries == 1) return false;
    return then_ns - request->since_ns > request->store->wait_timeout_ns;
}

void object_request_answered(struct object_request *request, rt_err err) {
    struct rt_loop *loop = request->store->loop;
    assert(rt_loop_is_current(loop) && request->sending);
    request->sending = false;
    if (err && request->canceled) err = RT_ECANCELED;
    uint64_t pause_ns =
        is_transient(err) ? rt_retry_ns(request->store->loop, RT_RETRY_SHORT, request->tries) : 0;
    if (!is_transient(err) || request->store->closed ||
        is_timed_out(request, rt_loop_now(loop) + pause_ns)) {
        request_end(request, err);
        return;
    }
    rt_timer_after(&request->timer, pause_ns);
}
