#include "broker/listeners/nng/handles.h"

static const struct broker_handle_result closed_result = {BROKER_HANDLE_CLOSED, "closed", "closed"};

static void handle_free(struct rt_task *task) {
    struct broker_nng_handle *handle = rt_container_of(task, struct broker_nng_handle, closed);
    handle->server->handle_count--;
    broker_nng_stop_wake(handle->server);
    handle->account->handles--;
    broker_nng_account_unref(handle->server, handle->account);
    rt_buf_fini(&handle->key);
    rt_free(handle);
}

static struct broker_nng_handle *handle_add(struct broker_nng_server *server,
                                            const struct broker_nng_handle_kind *kind,
                                            struct broker_nng_account *account,
                                            struct rt_bytes key) {
    int64_t limit = server->settings->handles_max;
    if (server->handle_count >= (size_t)limit ||
        account->handles >= broker_nng_account_limit(account, limit))
        return NULL;
    struct broker_nng_handle *handle = rt_alloc_zero(1, kind->size);
    handle->kind = kind;
    handle->server = server;
    handle->account = broker_nng_account_ref(account);
    rt_task_init(&handle->closed, handle_free, "nng handle closed");
    rt_buf_append(&handle->key, key);
    HASH_ADD_KEYPTR(hh, server->handles, handle->key.data, key.size, handle);
    server->handle_count++;
    account->handles++;
    return handle;
}

// No part of the key contains a NUL, so different names have different keys.
struct broker_nng_handle *broker_nng_handle_find_or_add(struct broker_nng_server *server,
                                                        const struct broker_nng_handle_kind *kind,
                                                        const struct broker_nng_login *login,
                                                        struct rt_bytes topic, struct rt_bytes name,
                                                        bool *is_new) {
    const struct rt_bytes parts[] = {rt_bytes_of(kind->name), rt_bytes_of(login->token), topic,
                                     name};
    struct rt_buf *key = &server->text;
    struct broker_nng_handle *handle = NULL;
    rt_buf_clear(key);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        rt_buf_append(key, parts[i]);
        rt_buf_append(key, RT_BYTES("", 1));
    }
    HASH_FIND(hh, server->handles, key->data, key->size, handle);
    *is_new = !handle;
    if (!handle) handle = handle_add(server, kind, login->account, rt_buf_bytes(key));
    if (handle) handle->used_ns = rt_loop_now(server->loop);
    return handle;
}

void broker_nng_call_refuse_handle(struct broker_nng_call *call) {
    broker_nng_call_refuse(call, "busy",
                           "too many topics are in use (geminga.nngMaxProducersAndConsumers)");
}

void broker_nng_handle_close(struct broker_nng_handle *handle,
                             const struct broker_handle_result *result) {
    if (handle->is_closing) return;
    handle->is_closing = true;
    HASH_DEL(handle->server->handles, handle);
    handle->kind->close(handle, result);
}

void broker_nng_handles_close_idle(struct broker_nng_server *server) {
    uint64_t now_ns = rt_loop_now(server->loop);
    for (struct broker_nng_handle *handle = server->handles, *next = NULL; handle; handle = next) {
        next = handle->hh.next;
        if (handle->kind->is_busy(handle))
            handle->used_ns = now_ns;
        else if (now_ns - handle->used_ns >= handle->kind->idle_ms * RT_NS_PER_MS)
            broker_nng_handle_close(handle, &closed_result);
    }
}

void broker_nng_handles_close_all(struct broker_nng_server *server) {
    while (server->handles) broker_nng_handle_close(server->handles, &closed_result);
}
