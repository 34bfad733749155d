#include "broker/features/queues/filters/groups.h"

#include <assert.h>

#include "broker/features/queues/filters/changes.h"
#include "broker/features/queues/filters/workbench.h"
#include "broker/topic/blocked_reason.h"

// How many kept entries are offered to a group at a time. Most entries that it has not seen yet
// need no permit.
enum { FEED_MAX = 500, UNSEEN_MIN = 100 };

// MEMBERS

// A consumer of pulsar-jms without a selector counts as one with a filter, because only such
// consumers get the rest of a divided batch as a cut batch (deliveries.c).
struct filter_request filter_consumer_request(const struct broker_consumer *consumer,
                                              enum broker_subscription_type type,
                                              struct rt_buf *identity) {
    struct filter_request request = {0};
    struct proto_pulsar_property pair;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&consumer->party.metadata));
    while (broker_party_next(&r, &pair)) filter_request_add(&request, pair.key, pair.value);
    filter_request_write_identity(&request, identity);
    if (!identity->size && request.is_jms && type == BROKER_SUB_SHARED)
        rt_buf_append(identity, RT_BYTES_LITERAL("jms"));
    return request;
}

struct filter_group *filter_group_find(const struct filter_subscription *self,
                                       struct rt_bytes identity) {
    struct filter_group *group = NULL;
    const void *key = identity.size ? (const void *)identity.data : "";
    HASH_FIND(hh, self->groups, key, identity.size, group);
    return group;
}

static void unseen_range_reset(const struct filter_subscription *self, struct filter_group *group) {
    if (!self->kept.count) return;
    group->unseen = 1;
    group->unseen_last = broker_topic_last_readable(self->subscription->topic);
}

static struct filter_group *group_new(struct filter_subscription *self,
                                      const struct filter_request *request,
                                      struct rt_bytes identity) {
    struct filter_group *group = RT_NEW(struct filter_group);
    rt_err err = filter_init(&group->judge.filter, request, NULL);
    assert(!err);  // broker_filters_check_consumer has passed it
    rt_buf_append(&group->judge.identity, identity);
    group->number = identity.size ? ++self->group_numbers : 0;
    rt_list_init(&group->members);
    unseen_range_reset(self, group);
    const void *key = identity.size ? (const void *)group->judge.identity.data : "";
    HASH_ADD_KEYPTR(hh, self->groups, key, identity.size, group);
    return group;
}

static bool client_has_prefix(const struct broker_consumer *consumer, const char *prefix) {
    const char *client = consumer->party.client;
    return client && rt_bytes_starts_with(rt_bytes_of(client), rt_bytes_of(prefix));
}

// Returns the level of doubt from which the consumer gets padded batches. Geminga's client
// acknowledges fillers by itself, so it can always finish one. It gets no cut batch, whose ids
// would stop counting once the batch has been sent again with padding.
static enum filter_doubt padding_doubt_threshold(const struct broker_consumer *consumer,
                                                 const struct filter_request *request) {
    if (!consumer->subscription->cursor) return FILTER_DOUBT_NEVER;
    bool is_own =
        client_has_prefix(consumer, "Geminga") || client_has_prefix(consumer, "WebSocket");
    return is_own || filter_request_keeps_indexes(request) ? FILTER_DOUBT_NONE : FILTER_DOUBT_NEVER;
}

void filter_member_add(struct filter_subscription *self, struct broker_consumer *consumer) {
    struct rt_buf identity = {0};
    const struct filter_request request =
        filter_consumer_request(consumer, self->subscription->type, &identity);
    struct filter_group *group = filter_group_find(self, rt_buf_bytes(&identity));
    if (!group) group = group_new(self, &request, rt_buf_bytes(&identity));
    rt_buf_fini(&identity);
    bool divides = group->number && broker_subscription_is_shared(self->subscription);
    struct filter_member *member = RT_NEW(struct filter_member);
    member->consumer = consumer;
    member->group = group;
    member->pads_from = padding_doubt_threshold(consumer, &request);
    // Apache's C++ client, which Python and Node.js use, keeps a separate `ack_set` for each
    // delivery.
    member->may_sum =
        member->pads_from == FILTER_DOUBT_NEVER && !client_has_prefix(consumer, "Pulsar-CPP");
    member->keeps = divides && filter_request_unmatched(&request) != FILTER_UNMATCHED_DROP;
    rt_list_push_back(&group->members, &member->link);
    broker_note_add(&consumer->notes, &member->note, &broker_feature_filters);
    self->keepers += member->keeps;
    self->divides |= divides;
    if (divides && !self->was_divided && self->own.identity.size && self->subscription->cursor)
        filter_change_record(self);
}

// When the group without a filter goes, the batches kept whole for it are offered to the other
// groups again. After the last consumer has left, dispatch restarts at the mark-delete position.
static void group_free(struct filter_subscription *self, struct filter_group *group) {
    HASH_DEL(self->groups, group);
    for (struct filter_group *other = self->groups; other && !group->number; other = other->hh.next)
        unseen_range_reset(self, other);
    if (!self->groups) broker_ordinal_set_clear(&self->kept);
    queue_waiting_clear(&group->waiting);
    filter_judge_fini(&group->judge);
    rt_free(group);
}

void filter_member_remove(struct filter_subscription *self, struct broker_consumer *consumer) {
    struct filter_member *member = filter_member_of(consumer);
    self->keepers -= member->keeps;
    rt_list_remove(&member->link);
    broker_note_remove(&consumer->notes, &member->note);
    if (rt_list_is_empty(&member->group->members)) group_free(self, member->group);
    rt_free(member);
}

// READY CONSUMERS, in the order of broker/topic/ready_consumers.h

struct broker_consumer *filter_recipient_prefer(struct broker_consumer *a,
                                                struct broker_consumer *b) {
    if (!a || !b) return a ? a : b;
    if (a->priority != b->priority) return a->priority < b->priority ? a : b;
    return a->turn < b->turn ? a : b;
}

static struct broker_consumer *ready_consumer_of(struct rt_list *node) {
    struct broker_consumer *consumer = rt_container_of(node, struct filter_member, link)->consumer;
    return broker_consumer_block(consumer) == BROKER_GOES_ON ? consumer : NULL;
}

struct broker_consumer *filter_group_recipient(const struct filter_group *group) {
    struct broker_consumer *first = NULL;
    rt_list_each (node, &group->members)
        first = filter_recipient_prefer(first, ready_consumer_of(node));
    return first;
}

static uint64_t permits_of(const struct filter_group *group) {
    uint64_t permits = 0;
    rt_list_each (node, &group->members) {
        const struct broker_consumer *consumer = ready_consumer_of(node);
        if (consumer) permits += (uint64_t)consumer->permits;
        if (permits >= FEED_MAX) return FEED_MAX;
    }
    return permits;
}

// KEPT ENTRIES

bool filter_group_is_behind(const struct filter_group *group) {
    return group->waiting.count || group->unseen;
}

void filter_kept_entry_add(struct filter_subscription *self, uint64_t ordinal) {
    (void)broker_ordinal_set_add(&self->kept, ordinal);
    for (struct filter_group *group = self->groups; group; group = group->hh.next) {
        if (group->is_owed) queue_waiting_add(&group->waiting, self->subscription, ordinal);
    }
}

bool filter_kept_entry_remove(struct filter_subscription *self, uint64_t ordinal) {
    if (!self->kept.count || !broker_ordinal_set_remove(&self->kept, ordinal)) return false;
    for (struct filter_group *group = self->groups; group; group = group->hh.next)
        queue_waiting_remove(&group->waiting, ordinal);
    return true;
}

// Forgets the oldest kept entries as long as they are acknowledged, as by a skip or an expiry.
static void acked_kept_entries_trim(struct filter_subscription *self) {
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    uint64_t ordinal = broker_ordinal_set_next(&self->kept, 1);
    for (; ordinal && broker_acks_has(acks, ordinal);
         ordinal = broker_ordinal_set_next(&self->kept, ordinal))
        (void)filter_kept_entry_remove(self, ordinal);
}

// Removes and returns the next kept entry that is to be offered to the group, or 0 if there is
// none.
static uint64_t next_kept_entry_pop(const struct filter_subscription *self,
                                    struct filter_group *group) {
    uint64_t waiting = queue_waiting_first(&group->waiting, self->subscription);
    uint64_t unseen = group->unseen ? broker_ordinal_set_next(&self->kept, group->unseen) : 0;
    group->unseen = unseen = unseen <= group->unseen_last ? unseen : 0;
    uint64_t ordinal = unseen && (!waiting || unseen < waiting) ? unseen : waiting;
    if (ordinal && ordinal == unseen) group->unseen++;
    if (ordinal && ordinal == waiting) queue_waiting_remove(&group->waiting, ordinal);
    return ordinal;
}

void filter_kept_entries_requeue(struct filter_subscription *self) {
    struct broker_subscription *subscription = self->subscription;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    for (struct filter_group *group = self->groups; group; group = group->hh.next) {
        uint64_t room = filter_group_is_behind(group) ? permits_of(group) : 0;
        if (room && room < UNSEEN_MIN && group->unseen) room = UNSEEN_MIN;
        for (uint64_t ordinal; room && (ordinal = next_kept_entry_pop(self, group));) {
            if (broker_acks_has(acks, ordinal)) {
                (void)filter_kept_entry_remove(self, ordinal);
                continue;
            }
            (void)broker_ordinal_set_add(&subscription->again, ordinal);
            room--;
        }
    }
}

struct filter_kept_counts filter_kept_entries_count(struct filter_subscription *self) {
    uint64_t waiting = 0, backlog = broker_subscription_backlog(self->subscription);
    acked_kept_entries_trim(self);
    uint64_t kept = self->kept.count < backlog ? self->kept.count : backlog;
    for (const struct filter_group *group = self->groups; group; group = group->hh.next)
        waiting += group->waiting.count;
    if (waiting > kept) waiting = kept;
    return (struct filter_kept_counts){waiting, kept - waiting};
}
