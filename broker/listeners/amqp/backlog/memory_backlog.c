// A backlog in memory; paging.c moves its messages to storage. Without free memory appends wait,
// which slows their publishers. After STALL_MS they are refused until memory is free again:
// publishers share their buffers, so one forgotten queue would otherwise block them all.
#include <assert.h>

#include "broker/listeners/amqp/backlog/memory_state.h"
#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/names.h"

enum {
    STALL_MS = 30000,
    // Polled because queues of other tenants and loops do not report that they have freed memory.
    ROOM_POLL_MS = 20,
    CLOCK_CHECK_MS = 60000
};

struct completion {
    struct rt_task task;
    struct amqp_backlog_op *op;
};

static struct memory_backlog *memory_backlog_of(struct amqp_backlog *backlog) {
    return rt_container_of(backlog, struct memory_backlog, base);
}

static void kept_message_free(struct memory_backlog *memory, struct kept_message *kept) {
    memory->footprint -= kept->footprint;
    amqp_paging_free_message(memory, kept);
}

// READY AND DELAYED MESSAGES

static void ready_message_add(struct memory_backlog *memory, struct kept_message *kept) {
    const uint8_t level = (uint8_t)kept->item.id.high;
    if (level > memory->top) memory->top = level;
    kept->item.id.low = ++memory->levels[level].last_number;
    kept->is_ready = true;
    rt_list_push_back(&memory->levels[level].ready, &kept->link);
    memory->ready++;
    memory->ready_bytes += kept->body_bytes;
}

static struct kept_message *ready_message_pop(struct memory_backlog *memory) {
    struct kept_message *kept = memory_head(memory);
    assert(kept);
    rt_list_remove(&kept->link);
    kept->is_ready = false;
    memory->ready -= kept->count;
    memory->ready_bytes -= kept->body_bytes;
    return kept;
}

static bool is_due_before(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b) {
    const struct amqp_backlog_item *x = &rt_container_of(a, struct kept_message, node)->item;
    const struct amqp_backlog_item *y = &rt_container_of(b, struct kept_message, node)->item;
    return x->ready_ms != y->ready_ms ? x->ready_ms < y->ready_ms : x->id.low < y->id.low;
}

// Makes due messages ready. Returns the time until the next one, or UINT64_MAX.
static uint64_t due_messages_make_ready(struct memory_backlog *memory, uint64_t now_ms) {
    while (memory->delayed.first) {
        struct kept_message *kept =
            rt_container_of(memory->delayed.first, struct kept_message, node);
        if (kept->item.ready_ms > now_ms) return kept->item.ready_ms - now_ms;
        rt_pqueue_remove(&memory->delayed, &kept->node);
        ready_message_add(memory, kept);
    }
    return UINT64_MAX;
}

// APPENDS

static bool has_memory_for(const struct memory_backlog *memory, const struct kept_message *kept) {
    return memory->footprint < (uint64_t)memory->server->settings->memory_queue_bytes_max &&
           amqp_paging_has_memory(memory, kept->footprint);
}

static void arrival_accept(struct memory_backlog *memory, struct kept_message *kept,
                           uint64_t now_ms) {
    const struct amqp_message *message = kept->item.message;
    if (kept->identity)
        backlog_identities_add_at(&memory->identities, kept->identity,
                                  rt_loop_now(memory->server->loop));
    rt_list_remove(&kept->link);
    kept->item.id.high =
        message->priority < memory->priority_max ? message->priority : memory->priority_max;
    memory->footprint += kept->footprint;
    amqp_paging_add(memory, kept);
    if (message->deliver_at_ms > now_ms) {
        kept->item.ready_ms = message->deliver_at_ms;
        kept->item.id.low = ++memory->last_delayed;
        rt_pqueue_add(&memory->delayed, &kept->node);
    } else {
        kept->item.ready_ms = now_ms;
        ready_message_add(memory, kept);
    }
    memory->refusal_ns = 0;
    memory->is_refusing = false;
    memory->events->appended(memory->context, RT_OK);
}

static void arrival_drop(struct memory_backlog *memory, struct kept_message *kept, rt_err err) {
    rt_list_remove(&kept->link);
    amqp_message_drop(kept->item.message);
    rt_free(kept);
    memory->events->appended(memory->context, err);
}

static void arrivals_fail(struct memory_backlog *memory, rt_err err) {
    rt_list_each_safe (node, &memory->arriving)
        arrival_drop(memory, rt_container_of(node, struct kept_message, link), err);
}

static void arrivals_decide(struct memory_backlog *memory, uint64_t now_ms) {
    struct kept_message *kept;
    while ((kept = memory_first(&memory->arriving))) {
        if (kept->identity && backlog_identities_have(&memory->identities, kept->identity))
            arrival_drop(memory, kept, RT_OK);
        else if (kept->is_probe)
            arrival_drop(memory, kept, RT_EREFUSED);
        else if (has_memory_for(memory, kept))
            arrival_accept(memory, kept, now_ms);
        else
            break;
    }
    if (!kept) return;

    uint64_t now_ns = rt_loop_now(memory->server->loop);
    if (!memory->refusal_ns) memory->refusal_ns = now_ns + STALL_MS * RT_NS_PER_MS;
    if (now_ns < memory->refusal_ns) return;
    if (!memory->is_refusing) {
        rt_log_warn("amqp", "a full queue in memory refuses messages %.*s bytes=%zu all_bytes=%zu",
                    AMQP_TEXT(memory->label), (size_t)memory->footprint,
                    rt_budget_used(&memory->server->all->memory_queues));
    }
    memory->is_refusing = true;
    arrivals_fail(memory, RT_EREFUSED);
}

// EVENTS

static void on_close_step(struct rt_task *task) {
    struct memory_backlog *memory = rt_container_of(task, struct memory_backlog, step);
    arrivals_fail(memory, RT_ECLOSED);
    amqp_paging_stop(memory);
    due_messages_make_ready(memory, UINT64_MAX);
    while (memory->ready) kept_message_free(memory, ready_message_pop(memory));
    struct kept_message *kept = memory->taken;
    HASH_CLEAR(hh, memory->taken);
    for (struct kept_message *next; kept; kept = next) {
        next = kept->hh.next;
        kept_message_free(memory, kept);
    }
    assert(!memory->footprint);
    amqp_tenant_drop(memory->tenant);
    memory->events->closed(memory->context);
    backlog_identities_clear(&memory->identities);
    rt_buf_fini(&memory->space);
    rt_buf_fini(&memory->label);
    rt_free(memory);
}

static void on_backlog_step(struct rt_task *task) {
    struct memory_backlog *memory = rt_container_of(task, struct memory_backlog, step);
    struct rt_loop *loop = memory->server->loop;
    if (memory->is_closing) {  // Completions may have been deferred behind this step.
        rt_task_init(task, on_close_step, "amqp.memory_backlog.close");
        return rt_defer(loop, task);
    }
    memory->is_step_due = false;
    if (!memory->is_open) {
        memory->is_open = true;
        return memory->events->opened(memory->context, (struct amqp_backlog_notes){0}, true);
    }
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
    arrivals_decide(memory, now_ms);
    amqp_paging_check(memory);
    uint64_t wait_ms = due_messages_make_ready(memory, now_ms);
    uint64_t wait_ms_max = memory_first(&memory->arriving) ? ROOM_POLL_MS : CLOCK_CHECK_MS;
    if (memory->delayed.count || memory_first(&memory->arriving)) {
        rt_timer_after(&memory->timer,
                       (wait_ms < wait_ms_max ? wait_ms : wait_ms_max) * RT_NS_PER_MS);
    }
    memory->events->changed(memory->context);
}

static void on_step_due(struct rt_timer *timer) {
    memory_step_request(rt_container_of(timer, struct memory_backlog, timer));
}

static void on_deferred_op_complete(struct rt_task *task) {
    struct completion *completion = rt_container_of(task, struct completion, task);
    completion->op->done(completion->op, RT_OK);
    rt_free(completion);
}

// THE FUNCTIONS OF A BACKLOG

static void memory_append(struct amqp_backlog *backlog, const struct amqp_message *message,
                          const struct amqp_publish_origin *origin) {
    struct memory_backlog *memory = memory_backlog_of(backlog);
    struct kept_message *kept = RT_NEW(struct kept_message);
    kept->item.message = amqp_message_compact(rt_loop_slabs(memory->server->loop), message);
    kept->item.was_delivered = origin->is_repeat || origin->is_copy;
    kept->count = 1;
    kept->footprint = amqp_message_footprint(message);
    kept->body_bytes = message->body.size;
    kept->identity = origin->identity;
    kept->is_probe = origin->is_probe;
    rt_list_push_back(&memory->arriving, &kept->link);
    memory_step_request(memory);
}

static struct amqp_backlog_counts memory_counts(struct amqp_backlog *backlog) {
    const struct memory_backlog *memory = memory_backlog_of(backlog);
    return (struct amqp_backlog_counts){.ready = memory->ready,
                                        .ready_bytes = memory->ready_bytes,
                                        .delayed = memory->delayed.count};
}

static const struct amqp_backlog_item *memory_peek(struct amqp_backlog *backlog) {
    const struct kept_message *kept = memory_head(memory_backlog_of(backlog));
    return kept && amqp_paging_load_head(memory_backlog_of(backlog), kept) ? &kept->item : NULL;
}

static void memory_release(struct amqp_backlog *backlog) {
    amqp_paging_unload(memory_backlog_of(backlog));
}

static void memory_take(struct amqp_backlog *backlog) {
    struct memory_backlog *memory = memory_backlog_of(backlog);
    struct kept_message *kept = ready_message_pop(memory);
    HASH_ADD(hh, memory->taken, item.id, sizeof(kept->item.id), kept);
    amqp_paging_take(memory, kept);
}

// Always fails: there is no earlier owner, so no consumer can know the id of a ready message.
static bool memory_claim(struct amqp_backlog *backlog, struct amqp_message_id id) {
    (void)backlog, (void)id;
    return false;
}

static struct kept_message *taken_message_get(struct memory_backlog *memory,
                                              struct amqp_message_id id) {
    struct kept_message *kept = memory_taken(memory, id);
    assert(kept);
    return kept;
}

static const struct amqp_backlog_item *memory_fetch(struct amqp_backlog *backlog,
                                                    struct amqp_message_id id,
                                                    struct amqp_backlog_op *op) {
    const struct kept_message *kept = taken_message_get(memory_backlog_of(backlog), id);
    if (kept->item.message) return &kept->item;
    amqp_paging_fetch(memory_backlog_of(backlog), id, op);
    return NULL;
}

static void memory_ack(struct amqp_backlog *backlog, struct amqp_message_id id) {
    struct memory_backlog *memory = memory_backlog_of(backlog);
    struct kept_message *kept = taken_message_get(memory, id);
    HASH_DEL(memory->taken, kept);
    kept_message_free(memory, kept);
    if (memory_first(&memory->arriving)) memory_step_request(memory);
}

static void memory_flush(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    struct completion *completion = RT_NEW(struct completion);
    completion->op = op;
    rt_task_init(&completion->task, on_deferred_op_complete, "amqp.memory_backlog.complete");
    rt_defer(memory_backlog_of(backlog)->server->loop, &completion->task);
}

static void memory_purge(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    struct memory_backlog *memory = memory_backlog_of(backlog);
    op->purged = memory->ready;
    while (memory->ready) kept_message_free(memory, ready_message_pop(memory));
    memory_flush(backlog, op);
}

static void memory_close(struct amqp_backlog *backlog, bool deletes) {
    struct memory_backlog *memory = memory_backlog_of(backlog);
    (void)deletes;
    memory->is_closing = true;
    rt_timer_cancel(&memory->timer);
    memory_step_request(memory);
}

static const struct amqp_backlog_kind memory_kind = {.append = memory_append,
                                                     .counts = memory_counts,
                                                     .peek = memory_peek,
                                                     .release = memory_release,
                                                     .take = memory_take,
                                                     .claim = memory_claim,
                                                     .fetch = memory_fetch,
                                                     .ack = memory_ack,
                                                     .flush = memory_flush,
                                                     .purge = memory_purge,
                                                     .close = memory_close};

struct amqp_backlog *amqp_memory_backlog_open(const struct amqp_backlog_options *options) {
    size_t level_count = (size_t)options->terms->priority_max + 1;
    struct memory_backlog *memory =
        rt_alloc_zero(1, sizeof(*memory) + level_count * sizeof(memory->levels[0]));
    memory->base.kind = &memory_kind;
    memory->server = options->server;
    memory->tenant = amqp_tenant_get(options->server, options->address.space);
    memory->queue_id = options->address.id;
    rt_buf_append(&memory->space, options->address.space);
    memory->events = options->events;
    memory->context = options->context;
    memory->priority_max = options->terms->priority_max;
    memory->delayed.precedes = is_due_before;
    rt_buf_print(&memory->label, "namespace=%.*s queue=%.*s", AMQP_TEXT(options->address.space),
                 AMQP_TEXT(options->address.name));
    rt_list_init(&memory->arriving);
    for (size_t i = 0; i < level_count; i++) rt_list_init(&memory->levels[i].ready);
    amqp_paging_init(memory);
    rt_task_init(&memory->step, on_backlog_step, "amqp.memory_backlog");
    rt_timer_init(&memory->timer, options->server->loop, on_step_due, "amqp.memory_backlog");
    memory_step_request(memory);
    return &memory->base;
}
