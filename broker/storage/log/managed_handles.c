// Open ledgers: the current one, which is written, and ledgers that were read lately.
#include "broker/storage/log/managed_internal.h"

enum { HANDLES_IDLE_MAX = 8 };
// Freeing a handle ends its ledger's read-ahead, so more handles are kept while they are in use.
enum { HANDLES_AHEAD_MAX = 128, AHEAD_IDLE_MS = 30000 };

static void handle_free(struct managed_handle *handle) {
    handle->owner->handle_count--;
    rt_list_remove(&handle->link);
    if (handle->source) handle->source->kind->release(handle->source);
    rt_free(handle);
}

static void handles_limit(struct managed_ledger *ledger) {
    rt_list_each_safe (node, &ledger->handles) {
        struct managed_handle *handle = rt_container_of(node, struct managed_handle, link);
        if (ledger->handle_count <= HANDLES_IDLE_MAX) return;
        bool stays = handle->kind->read_ahead && ledger->handle_count <= HANDLES_AHEAD_MAX &&
                     managed_now_ms(ledger) - handle->used_ms < AHEAD_IDLE_MS;
        if (!handle->users && !stays) handle_free(handle);
    }
}

struct managed_handle *managed_handle_add(struct managed_ledger *ledger, int64_t id,
                                          const struct managed_source_kind *kind) {
    struct managed_handle *handle = RT_NEW(struct managed_handle);
    *handle = (struct managed_handle){.owner = ledger, .id = id, .kind = kind, .users = 1};
    rt_list_init(&handle->waiting);
    rt_list_push_back(&ledger->handles, &handle->link);
    ledger->handle_count++;
    return handle;
}

void managed_handle_release(struct managed_handle *handle) {
    struct managed_ledger *ledger = handle->owner;
    if (--handle->users) return;
    if (handle->is_gone) return handle_free(handle);
    if (handle->kind->read_ahead) handle->used_ms = managed_now_ms(ledger);
    rt_list_remove(&handle->link);
    rt_list_push_back(&ledger->handles, &handle->link);
    handles_limit(ledger);
}

struct managed_handle *managed_handle_find(const struct managed_ledger *ledger, int64_t id,
                                           const struct managed_source_kind *kind) {
    rt_list_each (node, &ledger->handles) {
        struct managed_handle *handle = rt_container_of(node, struct managed_handle, link);
        if (handle->id == id && handle->kind == kind && !handle->is_gone) return handle;
    }
    return NULL;
}

void managed_handle_cancel(struct managed_handle *handle) {
    const struct managed_source_kind *kind = handle->kind;
    if (handle->source && kind->cancel_reads) kind->cancel_reads(handle->source);
    bool is_opening =
        !rt_list_is_empty(&handle->waiting) || handle->ahead_bytes || handle->expected_bytes;
    if (is_opening && kind->cancel_open) kind->cancel_open(&handle->open);
}

void managed_handles_forget(struct managed_ledger *ledger, int64_t id) {
    rt_list_each_safe (node, &ledger->handles) {
        struct managed_handle *handle = rt_container_of(node, struct managed_handle, link);
        if (handle->id != id) continue;
        handle->is_gone = true;
        if (!handle->users) handle_free(handle);
    }
}

bool managed_handles_close(struct managed_ledger *ledger) {
    rt_list_each_safe (node, &ledger->handles) {
        struct managed_handle *handle = rt_container_of(node, struct managed_handle, link);
        if (handle->users) return false;
        handle_free(handle);
    }
    return true;
}
