// A backlog in memory. Over a limit of bytes appends wait, which slows their publishers. If no room
// comes for STALL_MS, they are refused until there is room again: publishers share their buffers,
// so one forgotten queue would otherwise block them all.
#include <assert.h>

#include "broker/listeners/amqp/backlog/backlog.h"
#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/core/server.h"
#include "broker/service/backlogs/identities.h"
#include "runtime/hash.h"
#include "runtime/heap.h"
#include "runtime/machine.h"

enum {
    STALL_MS = 30000,
    ROOM_CHECK_MS = 20,  // Other queues do not report that they have freed memory.
    CLOCK_CHECK_MS = 60000
};

struct kept_message {
    struct amqp_backlog_item item;
    size_t charge;  // bytes
    union {
        struct {
            struct rt_list link;  // arriving or ready
            uint64_t identity;    // both are those of its origin
            bool is_probe;
        };
        struct rt_pqueue_node node;  // delayed
        UT_hash_handle hh;           // taken
    };
};

struct completion {
    struct rt_task task;
    struct amqp_backlog_op *op;
};

struct memory_backlog {
    struct amqp_backlog base;
    struct amqp_server *server;
    const struct amqp_backlog_events *events;
    void *context;
    struct rt_buf label;  // names the queue in the log
    struct rt_task step;
    struct rt_timer timer;
    bool is_step_due, is_open, is_closing, is_refusing;
    uint64_t refusal_ns;  // when waiting appends are refused; 0: the last append had room

    struct rt_list arriving;
    struct rt_pqueue delayed;
    struct kept_message *taken;  // uthash by id
    struct backlog_identities identities;
    int64_t last_id;
    size_t charge;
    uint64_t ready, ready_bytes;
    uint8_t priority_max;
    uint8_t top;              // No higher level has a message.
    struct rt_list levels[];  // the ready messages of each priority
};

static struct memory_backlog *memory_of(struct amqp_backlog *backlog) {
    return rt_container_of(backlog, struct memory_backlog, base);
}

static struct rt_budget *budget_of(const struct memory_backlog *memory) {
    return &memory->server->all->memory_queues;
}

static struct kept_message *first_of(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct kept_message, link);
}

static void step_request(struct memory_backlog *memory) {
    if (memory->is_step_due) return;
    memory->is_step_due = true;
    rt_defer(memory->server->loop, &memory->step);
}

static void kept_free(struct memory_backlog *memory, struct kept_message *kept) {
    memory->charge -= kept->charge;
    rt_budget_release(budget_of(memory), kept->charge);
    amqp_message_drop(kept->item.message);
    rt_free(kept);
}

// READY AND DELAYED MESSAGES

static void ready_add(struct memory_backlog *memory, struct kept_message *kept) {
    uint8_t level = kept->item.message->priority;
    if (level > memory->priority_max) level = memory->priority_max;
    if (level > memory->top) memory->top = level;
    kept->item.id.low = ++memory->last_id;
    rt_list_push_back(&memory->levels[level], &kept->link);
    memory->ready++;
    memory->ready_bytes += kept->item.message->body.size;
}

static struct kept_message *ready_first(struct memory_backlog *memory) {
    while (memory->top && rt_list_is_empty(&memory->levels[memory->top])) memory->top--;
    return first_of(&memory->levels[memory->top]);
}

static struct kept_message *ready_pop(struct memory_backlog *memory) {
    struct kept_message *kept = ready_first(memory);
    assert(kept);
    rt_list_remove(&kept->link);
    memory->ready--;
    memory->ready_bytes -= kept->item.message->body.size;
    return kept;
}

static bool is_due_before(const struct rt_pqueue_node *a, const struct rt_pqueue_node *b) {
    const struct amqp_backlog_item *x = &rt_container_of(a, struct kept_message, node)->item;
    const struct amqp_backlog_item *y = &rt_container_of(b, struct kept_message, node)->item;
    return x->ready_ms != y->ready_ms ? x->ready_ms < y->ready_ms : x->id.low < y->id.low;
}

// Makes due messages ready. Returns the time until the next one, or UINT64_MAX.
static uint64_t delayed_release(struct memory_backlog *memory, uint64_t now_ms) {
    while (memory->delayed.first) {
        struct kept_message *kept =
            rt_container_of(memory->delayed.first, struct kept_message, node);
        if (kept->item.ready_ms > now_ms) return kept->item.ready_ms - now_ms;
        rt_pqueue_remove(&memory->delayed, &kept->node);
        ready_add(memory, kept);
    }
    return UINT64_MAX;
}

// APPENDS

// The last eighth of the broker's limit is for empty queues, so that replies pass full queues.
static bool room_is_left(const struct memory_backlog *memory) {
    size_t used = rt_budget_used(budget_of(memory)), limit = budget_of(memory)->limit_bytes;
    if (!memory->charge) return used < limit;
    return used < limit - limit / 8 &&
           memory->charge < (size_t)memory->server->settings->memory_queue_bytes_max;
}

static void arrival_accept(struct memory_backlog *memory, struct kept_message *kept,
                           uint64_t now_ms) {
    const struct amqp_message *message = kept->item.message;
    if (kept->identity)
        backlog_identities_add_at(&memory->identities, kept->identity,
                                  rt_loop_now(memory->server->loop));
    rt_list_remove(&kept->link);
    kept->charge = sizeof(*kept) + amqp_message_footprint(message);
    memory->charge += kept->charge;
    rt_budget_charge(budget_of(memory), kept->charge);
    if (message->deliver_at_ms > now_ms) {
        kept->item.ready_ms = message->deliver_at_ms;
        kept->item.id.low = ++memory->last_id;
        rt_pqueue_add(&memory->delayed, &kept->node);
    } else {
        kept->item.ready_ms = now_ms;
        ready_add(memory, kept);
    }
    memory->refusal_ns = 0;
    memory->is_refusing = false;
    memory->events->appended(memory->context, RT_OK);
}

static void arrival_drop(struct memory_backlog *memory, struct kept_message *kept, rt_err err) {
    rt_list_remove(&kept->link);
    kept_free(memory, kept);
    memory->events->appended(memory->context, err);
}

static void arrivals_fail(struct memory_backlog *memory, rt_err err) {
    rt_list_each_safe (node, &memory->arriving)
        arrival_drop(memory, rt_container_of(node, struct kept_message, link), err);
}

static void arrivals_decide(struct memory_backlog *memory, uint64_t now_ms) {
    struct kept_message *kept;
    while ((kept = first_of(&memory->arriving))) {
        if (kept->identity && backlog_identities_have(&memory->identities, kept->identity))
            arrival_drop(memory, kept, RT_OK);
        else if (kept->is_probe)
            arrival_drop(memory, kept, RT_EREFUSED);
        else if (room_is_left(memory))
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
                    AMQP_TEXT(memory->label), memory->charge, rt_budget_used(budget_of(memory)));
    }
    memory->is_refusing = true;
    arrivals_fail(memory, RT_EREFUSED);
}

// EVENTS

static void on_closed(struct rt_task *task) {
    struct memory_backlog *memory = rt_container_of(task, struct memory_backlog, step);
    arrivals_fail(memory, RT_ECLOSED);
    delayed_release(memory, UINT64_MAX);
    while (memory->ready) kept_free(memory, ready_pop(memory));
    struct kept_message *kept = memory->taken;
    HASH_CLEAR(hh, memory->taken);
    for (struct kept_message *next; kept; kept = next) {
        next = kept->hh.next;
        kept_free(memory, kept);
    }
    assert(!memory->charge);
    memory->events->closed(memory->context);
    backlog_identities_clear(&memory->identities);
    rt_buf_fini(&memory->label);
    rt_free(memory);
}

static void on_step(struct rt_task *task) {
    struct memory_backlog *memory = rt_container_of(task, struct memory_backlog, step);
    struct rt_loop *loop = memory->server->loop;
    if (memory->is_closing) {  // Completions may have been deferred behind this step.
        rt_task_init(task, on_closed, "amqp.memory_backlog.close");
        return rt_defer(loop, task);
    }
    memory->is_step_due = false;
    if (!memory->is_open) {
        memory->is_open = true;
        return memory->events->opened(memory->context, (struct amqp_backlog_notes){0}, true);
    }
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(loop)) / RT_NS_PER_MS;
    arrivals_decide(memory, now_ms);
    uint64_t wait_ms = delayed_release(memory, now_ms);
    uint64_t wait_ms_max = first_of(&memory->arriving) ? ROOM_CHECK_MS : CLOCK_CHECK_MS;
    if (memory->delayed.count || first_of(&memory->arriving)) {
        rt_timer_after(&memory->timer,
                       (wait_ms < wait_ms_max ? wait_ms : wait_ms_max) * RT_NS_PER_MS);
    }
    memory->events->changed(memory->context);
}

static void on_timer(struct rt_timer *timer) {
    step_request(rt_container_of(timer, struct memory_backlog, timer));
}

static void on_completion(struct rt_task *task) {
    struct completion *completion = rt_container_of(task, struct completion, task);
    completion->op->done(completion->op, RT_OK);
    rt_free(completion);
}

// THE FUNCTIONS OF A BACKLOG

static void memory_append(struct amqp_backlog *backlog, const struct amqp_message *message,
                          const struct amqp_publish_origin *origin) {
    struct memory_backlog *memory = memory_of(backlog);
    struct kept_message *kept = RT_NEW(struct kept_message);
    kept->item.message = amqp_message_compact(rt_loop_slabs(memory->server->loop), message);
    kept->item.was_delivered = origin->is_repeat || origin->is_copy;
    kept->identity = origin->identity;
    kept->is_probe = origin->is_probe;
    rt_list_push_back(&memory->arriving, &kept->link);
    step_request(memory);
}

static struct amqp_backlog_counts memory_counts(struct amqp_backlog *backlog) {
    const struct memory_backlog *memory = memory_of(backlog);
    return (struct amqp_backlog_counts){.ready = memory->ready,
                                        .ready_bytes = memory->ready_bytes,
                                        .delayed = memory->delayed.count};
}

static const struct amqp_backlog_item *memory_peek(struct amqp_backlog *backlog) {
    const struct kept_message *kept = ready_first(memory_of(backlog));
    return kept ? &kept->item : NULL;
}

static void memory_take(struct amqp_backlog *backlog) {
    struct memory_backlog *memory = memory_of(backlog);
    struct kept_message *kept = ready_pop(memory);
    HASH_ADD(hh, memory->taken, item.id.low, sizeof(kept->item.id.low), kept);
}

// There is no earlier owner, so no consumer can know the id of a ready message.
static bool memory_claim(struct amqp_backlog *backlog, struct amqp_message_id id) {
    (void)backlog, (void)id;
    return false;
}

static struct kept_message *taken_get(struct memory_backlog *memory, struct amqp_message_id id) {
    struct kept_message *kept;
    HASH_FIND(hh, memory->taken, &id.low, sizeof(id.low), kept);
    assert(kept);
    return kept;
}

static const struct amqp_backlog_item *memory_fetch(struct amqp_backlog *backlog,
                                                    struct amqp_message_id id,
                                                    struct amqp_backlog_op *op) {
    (void)op;
    return &taken_get(memory_of(backlog), id)->item;
}

static void memory_ack(struct amqp_backlog *backlog, struct amqp_message_id id) {
    struct memory_backlog *memory = memory_of(backlog);
    struct kept_message *kept = taken_get(memory, id);
    HASH_DEL(memory->taken, kept);
    kept_free(memory, kept);
    if (first_of(&memory->arriving)) step_request(memory);
}

static void memory_flush(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    struct completion *completion = RT_NEW(struct completion);
    completion->op = op;
    rt_task_init(&completion->task, on_completion, "amqp.memory_backlog.complete");
    rt_defer(memory_of(backlog)->server->loop, &completion->task);
}

static void memory_purge(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    struct memory_backlog *memory = memory_of(backlog);
    op->purged = memory->ready;
    while (memory->ready) kept_free(memory, ready_pop(memory));
    memory_flush(backlog, op);
}

static void memory_close(struct amqp_backlog *backlog, bool deletes) {
    struct memory_backlog *memory = memory_of(backlog);
    (void)deletes;
    memory->is_closing = true;
    rt_timer_cancel(&memory->timer);
    step_request(memory);
}

static const struct amqp_backlog_kind memory_kind = {.append = memory_append,
                                                     .counts = memory_counts,
                                                     .peek = memory_peek,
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
    memory->events = options->events;
    memory->context = options->context;
    memory->priority_max = options->terms->priority_max;
    memory->delayed.precedes = is_due_before;
    rt_buf_print(&memory->label, "namespace=%.*s queue=%.*s", AMQP_TEXT(options->address.space),
                 AMQP_TEXT(options->address.name));
    rt_list_init(&memory->arriving);
    for (size_t i = 0; i < level_count; i++) rt_list_init(&memory->levels[i]);
    rt_task_init(&memory->step, on_step, "amqp.memory_backlog");
    rt_timer_init(&memory->timer, options->server->loop, on_timer, "amqp.memory_backlog");
    step_request(memory);
    return &memory->base;
}
