#include "bookie/client/registry.h"
#include "broker/storage/log/fencing.h"
#include "broker/storage/log/managed_internal.h"
#include "runtime/prefetch.h"
#include "runtime/log.h"

enum { FENCED_WAIT_MS = 200 };
// Polled because other topics fill the bookies' queues, and the client does not announce room.
enum { ROOM_POLL_MS = 10 };

static struct managed_add *add_of(struct rt_list *node) {
    return rt_container_of(node, struct managed_add, link);
}

// Returns an append's weight in the tenant's window: its size, plus 512 bytes for the bookies' cost
// per entry.
static size_t window_bytes(const struct managed_add *add) {
    return add->payload.size + 512;
}

static void add_end(struct managed_ledger *ledger, struct managed_add *add, rt_err err) {
    rt_list_remove(&add->link);
    ledger->pending_bytes -= add->payload.size;
    ledger->demanding_bytes -=
        add->payload.size < ledger->demanding_bytes ? add->payload.size : ledger->demanding_bytes;
    ledger->progress_ns = rt_loop_now(ledger->context->loop);
    rt_slice_drop(&add->payload);
    add->done(add, err);
}

void managed_appends_fail(struct managed_ledger *ledger, rt_err err) {
    struct rt_list failed;
    rt_list_init(&failed);  // without entries that callbacks append from here on
    rt_list_splice(&failed, &ledger->again);
    rt_list_splice(&failed, &ledger->queue);
    while (!rt_list_is_empty(&failed)) add_end(ledger, add_of(failed.next), err);
}

// THE CURRENT LEDGER

static bool is_current_ledger_full_at(const struct managed_ledger *ledger, uint64_t now_ms) {
    const struct managed_options *options = &ledger->options;
    const struct broker_ledger_span *span =
        broker_ledger_list_at(&ledger->ledger_list, ledger->ledger_list.count - 1);
    uint64_t entries = span->entries + ledger->sent_count;
    uint64_t age_ms = now_ms - ledger->current_since_ms;
    if (entries && ledger->is_roll_wanted) return true;
    if (age_ms < options->age_min_ms || !entries) return false;
    return entries >= options->entries_max || age_ms >= options->age_max_ms ||
           (uint64_t)ledger_length(ledger->current->writer) >= options->bytes_max;
}

bool managed_is_full(const struct managed_ledger *ledger) {
    return is_current_ledger_full_at(ledger, managed_now_ms(ledger));
}

bool managed_ledger_is_fenced(const struct managed_ledger *ledger) {
    return ledger->failure == RT_ELOCKED;
}

const struct proto_ledger_metadata *managed_ledger_current(const struct managed_ledger *ledger,
                                                           int64_t *id) {
    if (!ledger->current || !ledger->current->writer) return NULL;
    *id = ledger->current->id;
    return ledger_metadata(ledger->current->writer);
}

size_t managed_ledger_payload_max(const struct managed_ledger *ledger) {
    enum { ADD_OVERHEAD = 256 };  // more than the headers and the digest of an add
    const struct managed_context *context = ledger->context;
    if (!context->registry) return SIZE_MAX;
    size_t assumed = context->assumed_frame_size ? context->assumed_frame_size : PROTO_BK_FRAME_MAX;
    size_t frame = bookie_registry_frame_size_max(context->registry, assumed);
    if (context->has_apache_brokers && frame > assumed) frame = assumed;
    return frame > ADD_OVERHEAD ? frame - ADD_OVERHEAD : 0;
}

// Queues a failed append again for the next ledger, in the original order. A fenced ledger is
// handled like any other failure, since auto-recovery fences the ledgers of idle topics. Only a
// changed record proves that another broker owns the topic. FENCED_WAIT_MS gives a broker that is
// taking over the topic time to change it.
static void failed_append_requeue(struct managed_ledger *ledger, struct managed_add *add,
                                  rt_err err) {
    if (!ledger->failure)
        rt_log_warn(
            "managed",
            "could not append to a ledger, so the topic gets a new one topic=%s ledger=%lld err=%s",
            ledger->name, (long long)ledger->current->id, rt_err_name(err));
    ledger->failure = err;
    // Later entries must not be stored without this oversized one, so all fail. Their producers
    // resend them.
    if (add->payload.size > managed_ledger_payload_max(ledger))
        managed_topic_lost(ledger, RT_ETOOBIG);
    ledger->sent_count--;
    rt_list_remove(&add->link);
    rt_list_push_back(&ledger->again, &add->link);
    if (ledger->sent_count) return;
    rt_list_splice(&ledger->again, &ledger->queue);
    rt_list_splice(&ledger->queue, &ledger->again);
    if (ledger->failure == RT_ELOCKED)
        rt_timer_after(&ledger->retry, FENCED_WAIT_MS * RT_NS_PER_MS);
    managed_run_later(ledger);
}

static void add_complete(struct managed_ledger *ledger, struct managed_add *add) {
    broker_ledger_list_grow(&ledger->ledger_list, 1);
    add->ordinal = broker_ledger_list_last(&ledger->ledger_list);
    add->position = (struct proto_ml_position){ledger->current->id, add->add.entry};
    struct managed_entry entry = {add->ordinal, add->position, add->payload};
    if (add->link.next != &ledger->sent) {
        const struct rt_slice next = add_of(add->link.next)->payload;
        rt_prefetch(next.data, next.size);  // the cache or a consumer's output will copy it
    }
    managed_tail_put(&ledger->tail, &entry, rt_loop_slabs(ledger->context->loop));
    managed_tenant_on_cached(ledger);
    add_end(ledger, add, RT_OK);
}

// Completes appends in order. If the topic is lost, an entry whose mirror copy failed fails too,
// since the next owner may not find it.
static void stored_adds_complete(struct managed_ledger *ledger) {
    while (!rt_list_is_empty(&ledger->sent)) {
        struct managed_add *add = add_of(ledger->sent.next);
        enum managed_copy copy = managed_mirror_copy_state(ledger, add);
        if (!add->is_stored) return;
        if (copy == MANAGED_COPY_STORED)
            add_complete(ledger, add);
        else if (copy == MANAGED_COPY_FAILED && ledger->lost)
            add_end(ledger, add, ledger->lost);
        else
            return;
    }
}

static void on_entry_added(struct ledger_add *ledger_add, rt_err err) {
    struct managed_add *add = rt_container_of(ledger_add, struct managed_add, add);
    struct managed_ledger *ledger = add->ledger;
    managed_window_leave(&ledger->appending, window_bytes(add));
    if (err) return failed_append_requeue(ledger, add, err);
    ledger->sent_count--;
    add->is_stored = true;
    managed_run_later(ledger);
    stored_adds_complete(ledger);
}

// SENDING, at the end of each turn

// Tries again when an append completes. If other topics have filled the bookies' queues, this topic
// may have no append in flight, so a timer is needed.
static void retry_when_bookies_have_capacity(struct managed_ledger *ledger) {
    if (!ledger->sent_count) rt_timer_after(&ledger->retry, ROOM_POLL_MS * RT_NS_PER_MS);
}

static bool may_send(const struct managed_ledger *ledger, uint64_t now_ms) {
    bool is_paused = ledger->is_paused && !managed_mirror_is_open(ledger);
    return !is_paused && !ledger->lost && !rt_list_is_empty(&ledger->queue) &&
           managed_is_writable(ledger) &&
           (ledger->exceeds_limits || !is_current_ledger_full_at(ledger, now_ms));
}

// Entries have waited too long for the next ledger, so the metadata service is slow or unavailable.
// Appends continue in the current ledger, even beyond its size limits.
static void wait_limit_fire(struct rt_timer *timer) {
    struct managed_ledger *ledger = rt_container_of(timer, struct managed_ledger, wait_limit);
    if (ledger->is_paused && !ledger->next)
        return;  // appends in flight end first (managed_rollover.c)
    if (ledger->next && !ledger->mirror && managed_is_writable(ledger) &&
        !ledger->context->avoids_mirrors)
        managed_mirror_begin(ledger, ledger->next);
    ledger->wait_limit_ms *=
        2;  // gives the next attempt more time, in case the service is only slow
    ledger->exceeds_limits = true;
    managed_run_later(ledger);
}

static void wait_limit_start(struct managed_ledger *ledger) {
    if ((ledger->is_paused && !ledger->next) || ledger->mirror) return;
    if (rt_list_is_empty(&ledger->queue) || !managed_is_writable(ledger)) return;
    if (!rt_timer_is_armed(&ledger->wait_limit))
        rt_timer_after(&ledger->wait_limit, ledger->wait_limit_ms * RT_NS_PER_MS);
}

void managed_wait_limit_end(struct managed_ledger *ledger) {
    rt_timer_cancel(&ledger->wait_limit);
    ledger->wait_limit_ms = ledger->options.rollover_wait_ms;
    ledger->is_paused = ledger->exceeds_limits = false;
}

static rt_err append_send(struct ledger *writer, struct managed_add *add) {
    if (!add->has_crc32c) return ledger_append(writer, &add->add, add->payload, on_entry_added);
    return ledger_append_summed(writer, &add->add, add->payload, add->crc32c, on_entry_added);
}

// Returns whether the tenant's window admits the next append now. A rollover is never held up,
// since it needs the queue to drain. A log with overdue appends waits until they end.
static bool window_admits(struct managed_ledger *ledger) {
    if (ledger->job == MANAGED_JOB_ROLLOVER || ledger->mirror || ledger->appends_ended) return true;
    return !managed_window_is_overdue(&ledger->appending) &&
           managed_window_admits(&ledger->appending, window_bytes(add_of(ledger->queue.next)));
}

static bool is_ack_quorum_too_small(const struct managed_ledger *ledger) {
    return ledger->acks_min &&
           ledger_metadata(ledger->current->writer)->ack_quorum < ledger->acks_min;
}

// Sends the queued appends. Fails with RT_EBUSY if the bookies have no capacity, and with RT_EAGAIN
// if the tenant has to wait for its turn.
static rt_err queued_appends_send(struct managed_ledger *ledger) {
    if (rt_list_is_empty(&ledger->queue)) return RT_OK;
    const uint64_t now_ms = managed_now_ms(ledger);
    while (may_send(ledger, now_ms)) {
        if (!window_admits(ledger)) return RT_EAGAIN;
        struct managed_add *add = add_of(ledger->queue.next);
        rt_err err =
            is_ack_quorum_too_small(ledger) ? RT_EUNREACHABLE : managed_mirror_append(ledger, add);
        if (!err) err = append_send(ledger->current->writer, add);
        if (err == RT_EBUSY) {
            retry_when_bookies_have_capacity(ledger);
            return err;
        }
        if (err == RT_ETOOBIG) {
            add_end(ledger, add, err);
        } else if (err) {
            ledger->failure = err;
        } else {
            rt_list_remove(&add->link);
            rt_list_push_back(&ledger->sent, &add->link);
            ledger->sent_count++;
            managed_window_enter(&ledger->appending, window_bytes(add));
        }
    }
    return RT_OK;
}

static void on_window_open(struct managed_window_user *user) {
    struct managed_ledger *ledger = rt_container_of(user, struct managed_ledger, appending);
    RT_IGNORE(queued_appends_send(ledger));
    managed_run_later(ledger);
}

bool managed_append_advance(struct managed_ledger *ledger) {
    if (ledger->shadow) managed_shadow_adds_complete(ledger);
    stored_adds_complete(ledger);
    managed_mirror_finish_if_due(ledger);
    rt_err err = queued_appends_send(ledger);
    if (err) return err == RT_EAGAIN;
    wait_limit_start(ledger);
    if (!ledger->appends_ended || !rt_list_is_empty(&ledger->sent)) return true;
    void (*appends_ended)(struct managed_ledger *) = ledger->appends_ended;
    ledger->appends_ended = NULL;
    appends_ended(ledger);
    return false;
}

static void retry_fire(struct rt_timer *timer) {
    managed_run_later(rt_container_of(timer, struct managed_ledger, retry));
}

void managed_append_init(struct managed_ledger *ledger) {
    rt_list_init(&ledger->queue);
    rt_list_init(&ledger->sent);
    rt_list_init(&ledger->again);
    ledger->appending.resume = on_window_open;
    rt_timer_init(&ledger->retry, ledger->context->loop, retry_fire, "managed.retry");
    rt_timer_init(&ledger->wait_limit, ledger->context->loop, wait_limit_fire,
                  "managed.wait_limit");
    managed_wait_limit_end(ledger);
}

// Moves the charge for a payload that a listener or a feature has copied to the tenant.
static void payload_charge(const struct managed_ledger *ledger, struct rt_slab *slab) {
    struct rt_budget *charged = slab->budget;
    if (charged && charged->whole) return;
    struct rt_budget *share = rt_flight_budget(ledger->context->loop, ledger->options.account);
    rt_slab_recharge(slab, charged ? share->whole : NULL, share);
}

rt_err managed_ledger_append(struct managed_ledger *ledger, struct managed_add *add,
                             struct rt_slice payload, managed_add_done_fn *done) {
    assert(!ledger->is_non_persistent);
    if (ledger->lost) return ledger->lost;
    if (ledger->is_closing || managed_ledger_is_terminated(ledger)) return RT_ECLOSED;
    if (ledger->shadow) return RT_ECLOSED;
    size_t pending = ledger->pending_bytes;
    if (pending && pending + payload.size > ledger->options.pending_bytes_max) return RT_EBUSY;
    *add = (struct managed_add){.ledger = ledger, .payload = rt_slice_hold(payload), .done = done};
    if (payload.slab && ledger->options.account) payload_charge(ledger, payload.slab);
    if (!pending) ledger->progress_ns = rt_loop_now(ledger->context->loop);
    ledger->pending_bytes += payload.size;
    rt_list_push_back(&ledger->queue, &add->link);
    managed_run_later(ledger);
    return RT_OK;
}
