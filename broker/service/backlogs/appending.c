// Appending. The producer joins the topic with the first entry, and again after a quota has removed
// it.
//
// Deduplication stores no separate state: the entries name their publishers and identities. At the
// first repeated append, the backlog *recalls* these by reading the end of the log.
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/service/backlogs/state.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/entry_properties.h"
#include "runtime/accounts/quota.h"

enum { SUBMITTED_BYTES_MAX = 16 << 20, RECALL_ENTRIES_MAX = 1 << 17, STORE_TIMEOUT_MS = 5000 };

struct append {
    struct append_head {
        struct rt_list link;
        struct rt_slice entry;  // until it is submitted
        struct broker_backlog_origin origin;
        void *tag;
        size_t payload_size;
        int64_t deliver_at_ms;
        rt_err err;
        bool is_urgent, is_over;
        bool is_noted;  // Its repeats count as stored.
    } head;
    struct broker_publish publish;
};

static struct append *first_of(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct append, head.link);
}

static struct broker_backlog *backlog_of(struct broker_producer *producer) {
    return rt_container_of(producer, struct broker_backlog, appends.producer);
}

// RESULTS

// Reports the results in order. After a failure all later appends fail, since a duplicate must not
// succeed if its original has failed.
static void append_results_report(struct broker_backlog *self) {
    struct backlog_appends *appends = &self->appends;
    for (struct append *first; (first = first_of(&appends->submitted)) && first->head.is_over;) {
        rt_err err = appends->has_failed ? RT_ECLOSED : first->head.err;
        appends->has_failed = err && err != RT_EREFUSED;
        rt_list_remove(&first->head.link);
        self->events->appended(self->context, first->head.tag, err);
        rt_free(first);
        backlog_operation_end(self);
    }
}

static void on_published(struct broker_publish *publish, rt_err err) {
    struct append_head *head = &rt_container_of(publish, struct append, publish)->head;
    struct broker_backlog *self = backlog_of(publish->producer);
    head->err = err == RT_ETOOBIG ? RT_EREFUSED : err;
    // A feature of the topic refused the entry after it was noted as stored, so that note is now
    // wrong.
    if (head->err == RT_EREFUSED && head->is_noted) head->err = err = RT_EAGAIN;
    head->is_over = true;
    self->appends.submitted_bytes -= publish->stored.bytes;
    if (head->err && head->err != RT_EREFUSED) backlog_fail(self, err);
    if (head->is_urgent && !err && self->topic && head->deliver_at_ms <= 0)
        backlog_urgent_add(self, publish->add.ordinal);
    if (!err && self->subscription)
        backlog_counter_add_appended(self, publish->add.ordinal, head->payload_size,
                                     head->deliver_at_ms);
    append_results_report(self);
}

static void append_mark_submitted(struct broker_backlog *self, struct append *append) {
    rt_slice_drop(&append->head.entry);
    rt_list_remove(&append->head.link);
    rt_list_push_back(&self->appends.submitted, &append->head.link);
}

static void append_end(struct broker_backlog *self, struct append *append, rt_err err) {
    append->head.err = err;
    append->head.is_over = true;
    append_mark_submitted(self, append);
    backlog_wake(self);
}

// REPEATS

static void identity_remember(struct broker_backlog *self, struct backlog_identities *set,
                              uint64_t identity) {
    if (!identity) return;
    backlog_identities_add(set, identity);
    if (rt_timer_is_armed(&self->appends.aging)) return;
    rt_timer_after(&self->appends.aging, BROKER_QUEUE_IDENTITY_MS * RT_NS_PER_MS);
    if (self->subscription) backlog_checkpoint_save(self);
}

static void identities_aging_fire(struct rt_timer *timer) {
    struct backlog_appends *appends = rt_container_of(timer, struct backlog_appends, aging);
    bool has_former = backlog_identities_age(&appends->former_identities);
    has_former |= backlog_identities_age(&appends->offloaded.identities);
    if (backlog_identities_age(&appends->present_identities) || has_former)
        rt_timer_after(timer, BROKER_QUEUE_IDENTITY_MS * RT_NS_PER_MS);
}

static uint64_t identity_of(const struct broker_entry_facts *facts) {
    char digits[sizeof(uint64_t) * 2 + 1] = "";
    struct rt_bytes value;
    if (broker_property_find(broker_entry_properties(&facts->parts),
                             RT_BYTES_LITERAL(BROKER_BACKLOG_IDENTITY_PROPERTY), &value) &&
        value.size == sizeof(digits) - 1)
        memcpy(digits, value.data, value.size);
    return strtoull(digits, NULL, 16);
}

static void on_identities_read(void *context, const struct managed_read *read, rt_err err) {
    struct broker_backlog *self = context;
    struct backlog_appends *appends = &self->appends;
    appends->is_recalling = false;
    if (err) {  // the entries that were not read may continue any run
        backlog_publishers_clear(&appends->former);
        appends->recalled = err == RT_ENOTFOUND && read->gone ? read->gone : appends->former_last;
        return;
    }
    for (unsigned i = 0; i < read->count; i++) {
        struct broker_entry_facts facts;
        uint64_t publisher;
        appends->recalled = read->entries[i].ordinal;
        // Skips replicated entries: a feed names publishers by positions, which differ in another
        // cluster.
        if (broker_entry_facts(rt_slice_bytes(read->entries[i].payload), &facts) ||
            facts.is_replicated || !backlog_entry_publisher(&facts, &publisher))
            continue;
        backlog_publishers_add(&appends->former, publisher, facts.sequence);
        identity_remember(self, &appends->former_identities, identity_of(&facts));
    }
}

// Returns the last ordinal that is no longer on the bookies. All repeated appends wait for the
// recall, so the recall must not depend on the object store.
static uint64_t last_offloaded_only_ordinal(const struct broker_backlog *self) {
    const struct proto_ml_info *info = managed_ledger_info(self->topic->log);
    for (size_t i = info->ledger_count; i-- > 0;) {
        if (info->ledgers[i].offload.bookkeeper_deleted)
            return broker_ordinal_upto(
                backlog_spans(self),
                (struct proto_ml_position){info->ledgers[i].ledger, INT64_MAX});
    }
    const struct broker_directory *directory = managed_ledger_directory(self->topic->log);
    for (size_t i = directory->count; i-- > 0;) {
        if (directory->pages[i].offloaded_bytes)
            return managed_page_end(self->topic->log, &directory->pages[i]);
    }
    return 0;
}

// Returns the ordinal after which the recall begins, and records the offloaded range that this
// leaves out.
static uint64_t dedup_recall_start_ordinal(struct broker_backlog *self) {
    const struct managed_ledger *log = self->topic->log;
    uint64_t last = self->appends.former_last;
    uint64_t count = last < RECALL_ENTRIES_MAX ? last : RECALL_ENTRIES_MAX;
    uint64_t bytes_max = managed_ledger_bytes_behind(log, last) + BROKER_QUEUE_RECALL_BYTES;
    while (count > 1 && managed_ledger_bytes_behind(log, last - count) > bytes_max) count /= 2;
    uint64_t offloaded = last_offloaded_only_ordinal(self);
    self->appends.offloaded.recalled = last - count;
    self->appends.offloaded.last = offloaded < last ? offloaded : last;
    return offloaded > last - count ? offloaded : last - count;
}

// Returns true when the recall is complete.
static bool dedup_recall_advance(struct broker_backlog *self) {
    struct backlog_appends *appends = &self->appends;
    if (appends->is_recalling) return false;
    if (!appends->recalled) appends->recalled = dedup_recall_start_ordinal(self);
    if (appends->recalled >= appends->former_last) return true;
    appends->is_recalling = true;
    backlog_read(self, appends->recalled + 1, appends->former_last, on_identities_read, self);
    return false;
}

static void on_offloaded_identities_read(void *context, const struct managed_read *read,
                                         rt_err err) {
    struct broker_backlog *self = context;
    struct backlog_offloaded *offloaded = &self->appends.offloaded;
    offloaded->is_reading = false;
    if (err) offloaded->recalled = err == RT_ENOTFOUND && read->gone ? read->gone : offloaded->last;
    for (unsigned i = 0; !err && i < read->count; i++) {
        struct broker_entry_facts facts;
        uint64_t publisher;
        offloaded->recalled = read->entries[i].ordinal;
        if (!broker_entry_facts(rt_slice_bytes(read->entries[i].payload), &facts) &&
            !facts.is_replicated && backlog_entry_publisher(&facts, &publisher))
            identity_remember(self, &offloaded->identities, identity_of(&facts));
    }
}

// Recalls the offloaded entries, which only a repeated append with an identity needs. Appends wait
// for that only once, and briefly. Returns true when their wait is over.
static bool offloaded_recall_advance(struct broker_backlog *self) {
    struct backlog_offloaded *offloaded = &self->appends.offloaded;
    if (offloaded->recalled >= offloaded->last) return true;
    if (!offloaded->has_begun) rt_timer_after(&offloaded->timeout, STORE_TIMEOUT_MS * RT_NS_PER_MS);
    offloaded->has_begun = true;
    if (!rt_timer_is_armed(&offloaded->timeout)) return true;
    if (offloaded->is_reading) return false;
    offloaded->is_reading = true;
    backlog_read(self, offloaded->recalled + 1, offloaded->last, on_offloaded_identities_read,
                 self);
    return false;
}

static void on_offloaded_recall_timeout(struct rt_timer *timer) {
    backlog_wake(rt_container_of(timer, struct broker_backlog, appends.offloaded.timeout));
}

static enum backlog_verdict duplicate_check(const struct backlog_appends *appends,
                                            const struct broker_backlog_origin *origin,
                                            uint64_t sequence) {
    if (origin->identity &&
        (backlog_identities_have(&appends->present_identities, origin->identity) ||
         backlog_identities_have(&appends->former_identities, origin->identity) ||
         backlog_identities_have(&appends->offloaded.identities, origin->identity)))
        return BACKLOG_STORED;
    if (origin->attempt == BROKER_BACKLOG_FIRST) return BACKLOG_NEW;
    enum backlog_verdict former =
        backlog_publishers_judge(appends->former, origin->publisher, sequence);
    if (former == BACKLOG_STORED) return BACKLOG_STORED;
    if (origin->attempt == BROKER_BACKLOG_UNSURE) return BACKLOG_NEW;
    enum backlog_verdict present =
        backlog_publishers_judge(appends->present, origin->publisher, sequence);
    if (present == BACKLOG_STORED) return BACKLOG_STORED;
    bool is_absent = HASH_COUNT(appends->present) < BACKLOG_PUBLISHERS_MAX &&
                     !backlog_publishers_have(appends->present, origin->publisher);
    return present == BACKLOG_NEW || is_absent ? former : BACKLOG_UNKNOWN;
}

static void entry_mark_as_copy(struct broker_backlog *self, struct rt_slice *entry,
                               struct broker_entry_facts *facts) {
    const struct proto_pulsar_property mark = {.key = RT_BYTES_LITERAL(BACKLOG_COPY_PROPERTY),
                                               .value = RT_BYTES_LITERAL("true")};
    struct rt_buf marked = {0};
    rt_err err = broker_entry_edit(
        &facts->parts, &(struct broker_entry_edit){.added = &mark, .added_count = 1}, &marked);
    assert(!err);
    rt_slice_drop(entry);
    *entry = rt_slice_copy(rt_loop_slabs(self->loop), NULL, rt_buf_bytes(&marked));
    rt_buf_fini(&marked);
    self->appends.has_marked_copy = true;
    err = broker_entry_facts(rt_slice_bytes(*entry), facts);
    assert(!err);
}

// SUBMITTING

static void append_submit(struct broker_backlog *self, struct append *append) {
    struct backlog_appends *appends = &self->appends;
    struct append_head *head = &append->head;
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(head->entry), &facts))
        return append_end(self, append, RT_EREFUSED);
    enum backlog_verdict verdict = duplicate_check(appends, &head->origin, facts.sequence);
    if (verdict == BACKLOG_STORED) return append_end(self, append, RT_OK);
    if (head->origin.attempt == BROKER_BACKLOG_PROBE) return append_end(self, append, RT_EREFUSED);
    if (head->origin.attempt == BROKER_BACKLOG_FIRST && !head->origin.is_moved &&
        rt_quota_is_reached(self->topic->account, RT_QUOTA_STORED_BYTES))
        return append_end(self, append, RT_EREFUSED);
    if (verdict == BACKLOG_UNKNOWN || head->origin.attempt == BROKER_BACKLOG_COPY)
        entry_mark_as_copy(self, &head->entry, &facts);
    facts.is_intact = true;
    head->payload_size = facts.parts.payload.size;
    head->deliver_at_ms = facts.deliver_at_ms;
    appends->submitted_bytes += head->entry.size;
    broker_producer_publish(&appends->producer, &append->publish, &facts, head->entry,
                            on_published);
    rt_err err = append->publish.err;
    head->is_noted = !err;
    if (!err) {
        backlog_publishers_add(&appends->present, head->origin.publisher, facts.sequence);
        identity_remember(self, &appends->present_identities, head->origin.identity);
    }
    if (err && err != RT_EREFUSED && err != RT_ETOOBIG) backlog_fail(self, err);
    append_mark_submitted(self, append);
}

static bool may_check_duplicate(struct broker_backlog *self, const struct append *append) {
    const struct broker_backlog_origin *origin = &append->head.origin;
    if (origin->attempt == BROKER_BACKLOG_FIRST) return true;
    return dedup_recall_advance(self) && (!origin->identity || offloaded_recall_advance(self));
}

static bool may_submit(struct broker_backlog *self, const struct append *append) {
    struct backlog_appends *appends = &self->appends;
    if (appends->producer.state == BROKER_PRODUCER_OUT && !appends->submitted_bytes)
        broker_topic_produce(self->topic, &appends->producer);
    return appends->producer.state == BROKER_PRODUCER_IN &&
           appends->submitted_bytes < SUBMITTED_BYTES_MAX && !rt_timer_is_armed(&appends->pause) &&
           may_check_duplicate(self, append);
}

static void waiting_appends_submit(struct broker_backlog *self) {
    for (struct append *append; (append = first_of(&self->appends.waiting));) {
        if (!self->topic || self->err)
            append_end(self, append, RT_ECLOSED);
        else if (may_submit(self, append))
            append_submit(self, append);
        else
            return;
    }
}

void broker_backlog_append(struct broker_backlog *backlog, struct rt_slice entry,
                           struct broker_backlog_origin origin, bool is_urgent, void *tag) {
    struct append *append = rt_alloc(sizeof(*append));
    append->head =
        (struct append_head){.entry = entry, .origin = origin, .is_urgent = is_urgent, .tag = tag};
    backlog->operations++;
    rt_list_push_back(&backlog->appends.waiting, &append->head.link);
    waiting_appends_submit(backlog);
}

void backlog_appends_advance(struct broker_backlog *self) {
    broker_producer_lives(&self->appends.producer);
    if (self->appends.recalls_early && self->is_open && self->topic)
        self->appends.recalls_early = !dedup_recall_advance(self);
    waiting_appends_submit(self);
    append_results_report(self);
}

// THE PRODUCER

static void on_producer_state_changed(struct broker_producer *producer) {
    backlog_wake(backlog_of(producer));
}

static bool is_duplicate_of_stored(const struct backlog_appends *appends,
                                   const struct append_head *head) {
    struct broker_entry_facts facts;
    return !broker_entry_facts(rt_slice_bytes(head->entry), &facts) &&
           duplicate_check(appends, &head->origin, facts.sequence) == BACKLOG_STORED;
}

// Fails the waiting appends, except repeats that are already stored and so need no producer. If a
// repeat still waits for the recall, the producer asks for admission again afterwards.
static void on_producer_refused(struct broker_producer *producer,
                                const struct broker_refusal *refusal) {
    struct broker_backlog *self = backlog_of(producer);
    if (refusal->reason == BROKER_REASON_NOT_READY) return backlog_fail(self, RT_EAGAIN);
    if (rt_log_allows(&self->service->log_limit, "broker"))
        rt_log_warn("broker", "the topic of a queue refuses messages topic=%s why=%s",
                    self->topic->full, refusal->why);
    for (struct append *next;
         (next = first_of(&self->appends.waiting)) && may_check_duplicate(self, next);)
        append_end(self, next,
                   is_duplicate_of_stored(&self->appends, &next->head) ? RT_OK : RT_EREFUSED);
}

static void on_throttled(struct broker_producer *producer, uint64_t wait_ns) {
    rt_timer_after(&backlog_of(producer)->appends.pause, wait_ns);
}

static void on_pause_over(struct rt_timer *timer) {
    backlog_wake(rt_container_of(timer, struct broker_backlog, appends.pause));
}

static const struct broker_producer_events producer_events = {.ready = on_producer_state_changed,
                                                              .refused = on_producer_refused,
                                                              .closed = on_producer_state_changed,
                                                              .throttled = on_throttled,
                                                              .asked = on_producer_state_changed};

void backlog_appends_init(struct broker_backlog *self) {
    struct backlog_appends *appends = &self->appends;
    snprintf(appends->name, sizeof(appends->name), "queue-%016llx",
             (unsigned long long)rt_random_u64(rt_loop_random(self->loop)));
    appends->producer = (struct broker_producer){.events = &producer_events,
                                                 .name = rt_bytes_of(appends->name),
                                                 .party = {.address = "", .client = "geminga"},
                                                 .access = BROKER_ACCESS_SHARED,
                                                 .is_unnumbered = true,
                                                 .has_own_size_limit = true};
    rt_list_init(&appends->waiting);
    rt_list_init(&appends->submitted);
    rt_timer_init(&appends->pause, self->loop, on_pause_over, "backlog.throttle");
    rt_timer_init(&appends->aging, self->loop, identities_aging_fire, "backlog.identities");
    rt_timer_init(&appends->offloaded.timeout, self->loop, on_offloaded_recall_timeout,
                  "backlog.recall");
}

void backlog_appends_end(struct broker_backlog *self) {
    broker_topic_produced(&self->appends.producer);
    rt_timer_cancel(&self->appends.pause);
    rt_timer_cancel(&self->appends.aging);
    rt_timer_cancel(&self->appends.offloaded.timeout);
    backlog_identities_clear(&self->appends.offloaded.identities);
    backlog_identities_clear(&self->appends.former_identities);
    backlog_identities_clear(&self->appends.present_identities);
    backlog_publishers_clear(&self->appends.former);
    backlog_publishers_clear(&self->appends.present);
}
