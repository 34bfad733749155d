#include "broker/features/queues/filters/deliveries.h"

#include "broker/features/queues/filters/filters.h"

// At most REMEMBERED_MAX batches are remembered for Exclusive and Failover consumers, since they
// have no limit of unacknowledged entries, and a reader may never acknowledge.
enum { REMEMBERED_MAX = 100000, PURGE_MIN = 64 };

enum form { FORM_STORED, FORM_CUT, FORM_PADDED };

// The latest delivery of a batch.
struct filter_delivery {
    uint64_t ordinal;
    UT_hash_handle hh;
    uint64_t group;    // its number
    uint32_t filter;   // hash of the group's filter, which a later group may have again
    uint32_t changes;  // of the subscription's filter, at that time
    uint32_t count;    // messages of the stored batch; 1 if it is opaque
    enum form form;
    enum filter_doubt doubt;
    bool has_rest;     // it has wanted messages outside the layout
    bool pads_next;    // its consumer acknowledges single messages, which the doubt hinders
    bool is_in_txns;   // transactions acknowledge its messages, and fail on acknowledged ones
    uint64_t masks[];  // the layout, then its messages that are not acknowledged yet
};

static uint64_t *open_mask_of(struct filter_delivery *delivery) {
    return delivery->masks + filter_mask_words(delivery->count);
}

// THE TABLE

static struct filter_delivery *delivery_find(const struct filter_subscription *self,
                                             uint64_t ordinal) {
    struct filter_delivery *delivery = NULL;
    HASH_FIND(hh, self->deliveries, &ordinal, sizeof(ordinal), delivery);
    return delivery;
}

static void delivery_free(struct filter_subscription *self, struct filter_delivery *delivery) {
    HASH_DEL(self->deliveries, delivery);
    rt_free(delivery);
}

void filter_deliveries_free(struct filter_subscription *self) {
    struct filter_delivery *delivery, *next;
    HASH_ITER (hh, self->deliveries, delivery, next) delivery_free(self, delivery);
}

// Removes acknowledged batches whenever the table has doubled.
static void deliveries_purge(struct filter_subscription *self) {
    const struct broker_acks *acks = broker_subscription_acks(self->subscription);
    struct filter_delivery *delivery, *next;
    if (HASH_COUNT(self->deliveries) < 2 * self->deliveries_purged + PURGE_MIN) return;
    HASH_ITER (hh, self->deliveries, delivery, next) {
        bool is_surplus = HASH_COUNT(self->deliveries) > REMEMBERED_MAX &&
                          !broker_subscription_is_shared(self->subscription);
        if (is_surplus || broker_acks_has(acks, delivery->ordinal)) delivery_free(self, delivery);
    }
    self->deliveries_purged = HASH_COUNT(self->deliveries);
}

static struct filter_delivery *delivery_add(struct filter_subscription *self,
                                            const struct filter_group *group,
                                            const struct filter_view *view, uint64_t ordinal) {
    size_t size = filter_mask_words(view->count) * sizeof(uint64_t);
    struct filter_delivery *made = rt_alloc_zero(1, sizeof(*made) + 2 * size);
    struct filter_delivery *old = delivery_find(self, ordinal);
    made->ordinal = ordinal;
    made->group = group->number;
    made->filter = group->hh.hashv;
    made->changes = self->changes;
    made->count = view->count;
    made->is_in_txns = old && old->is_in_txns;
    memcpy(made->masks, view->layout, size);
    filter_mask_and(open_mask_of(made), view->layout, view->ready, view->count);
    if (old) delivery_free(self, old);
    deliveries_purge(self);
    HASH_ADD(hh, self->deliveries, ordinal, sizeof(made->ordinal), made);
    return made;
}

// DOUBTS

// Returns the doubt (README.md): how earlier deliveries of the batch to a client may have differed.
// It lasts until the batch is acknowledged, since an old id may arrive at any time. A crash or a
// seek may have undone the acknowledgements that shrank a delivery that is no longer remembered.
static enum filter_doubt ack_ambiguity_of(const struct filter_subscription *self,
                                          const struct filter_group *group,
                                          const struct filter_view *view, uint64_t ordinal,
                                          bool is_unsteady) {
    if (!ordinal || view->count == 1 || (!group->number && !self->changes))
        return FILTER_DOUBT_NONE;
    struct filter_delivery *old = delivery_find(self, ordinal);
    bool is_forgotten = ordinal <= self->forgotten_last;
    if (ordinal <= self->changed_last || (is_forgotten && is_unsteady)) return FILTER_DOUBT_LAYOUT;
    // An application may have replaced its consumer by one with another filter, and kept the ids.
    if (old && old->filter != group->hh.hashv && filter_mask_size(open_mask_of(old), old->count))
        return FILTER_DOUBT_LAYOUT;
    if (old && old->doubt) return old->doubt;
    bool may_be_narrowed = broker_subscription_is_shared(self->subscription) &&
                           (group->number || self->divides || self->was_divided);
    bool may_differ = is_unsteady || (is_forgotten && may_be_narrowed);
    return may_differ ? FILTER_DOUBT_SIZE : FILTER_DOUBT_NONE;
}

// Chooses whether to send the batch as stored, cut or padded. If the batch is in doubt (README.md),
// acknowledged messages are hidden only by padding, and only from a consumer whose partial
// acknowledgements are known to count. A reader's batches never change form, because on
// reconnecting it skips messages by index.
static enum form batch_form_choose(const struct filter_subscription *self,
                                   const struct filter_member *member,
                                   const struct filter_view *view, uint64_t ordinal,
                                   enum filter_doubt doubt) {
    uint32_t size = filter_mask_size(view->layout, view->count);
    enum form usual = size == view->count ? FORM_STORED : FORM_CUT;
    if (!self->subscription->cursor || !ordinal || (!doubt && usual == FORM_STORED)) return usual;
    if (doubt >= member->pads_from || ordinal == self->sought_padded) return FORM_PADDED;
    const struct filter_delivery *old = delivery_find(self, ordinal);
    bool may_hide = !member->may_sum || (old && old->is_in_txns);
    bool hides =
        may_hide && filter_mask_count_common(view->ready, view->layout, view->count) < size;
    return doubt && (hides || (old && old->pads_next)) ? FORM_PADDED : usual;
}

// Switches the consumer to padded batches, including redeliveries of the batches that it already
// has.
static void consumer_switch_to_padding(struct filter_subscription *self,
                                       struct filter_member *member, enum filter_doubt doubt) {
    if (!doubt || doubt >= member->pads_from) return;
    member->pads_from = doubt;
    for (struct filter_delivery *each = self->deliveries; each; each = each->hh.next) {
        const struct broker_pending *pending = broker_pending_of(self->subscription, each->ordinal);
        bool is_own = pending ? pending->consumer == member->consumer
                              : !broker_subscription_is_shared(self->subscription);
        each->pads_next |= is_own && each->doubt >= doubt;
    }
}

// CUTTING

// Returns whether acknowledged messages are cut away, too. Clients with default settings need that
// if another consumer got part of the batch. It requires a filter on the consumer or the
// subscription: only then does the topic's next owner know that ids may need mapping.
static bool may_narrow_layout(const struct filter_subscription *self,
                              const struct filter_group *group) {
    return self->divides && broker_subscription_is_shared(self->subscription) &&
           (group->number || self->own.identity.size);
}

// Fills `view->layout`, the mask of messages to send. Returns whether it depends on more than the
// entry and the filter. Compaction placeholders stay, so that a message's index never decreases: a
// reconnecting reader skips messages by index.
static bool layout_choose(struct filter_subscription *self, struct filter_group *group,
                          const struct filter_view *view, uint64_t ordinal) {
    const struct filter_delivery *old = delivery_find(self, ordinal);
    const uint64_t *mask = filter_get_match_mask(self->topic, &group->judge, view->opened);
    filter_mask_and(view->layout, view->wanted, mask, view->count);
    uint32_t size = filter_mask_size(view->layout, view->count);
    // A redelivery to the same group keeps its layout, despite the group's own acknowledgements.
    bool is_repeated = old && old->group == group->number && old->changes == self->changes;
    if (may_narrow_layout(self, group) && (!is_repeated || old->count == view->count))
        filter_mask_and(view->layout, view->layout, is_repeated ? old->masks : view->unacked,
                        view->count);
    for (uint32_t i = 0; i < view->count; i++) {
        if (view->opened->messages.items[i].is_removed) filter_mask_set(view->layout, i);
    }
    return filter_mask_size(view->layout, view->count) != size;
}

// Gives a padded batch an `ack_set` that hides its fillers. The last filler has no bit, which also
// hides it.
static void padding_hide_in_ack_set(struct filter_subscription *self,
                                    const struct filter_view *view,
                                    struct broker_delivery *delivery) {
    filter_mask_and(view->other, view->ready, view->layout, view->count);
    delivery->batch = filter_mask_as_batch_acks(self->topic, false, view->other, view->count);
}

// Gives the cut batch its `ack_set`, if it needs one.
static void cut_batch_ack_set_build(struct filter_subscription *self,
                                    const struct filter_view *view,
                                    struct broker_delivery *delivery) {
    uint32_t size = filter_mask_size(view->layout, view->count);
    if (!delivery->batch) return;
    filter_mask_to_cut_indexes(view->other, view->ready, view->layout, view->count);
    bool is_whole = filter_mask_size(view->other, size) == size;
    delivery->batch =
        is_whole ? NULL : filter_mask_as_batch_acks(self->topic, false, view->other, size);
}

static void uncut_batch_stats_record(struct filter_subscription *self,
                                     const struct filter_group *group,
                                     const struct broker_delivery *delivery, bool has_failed) {
    self->counts.accepted += broker_batch_acks_left(delivery->batch, delivery->facts->messages);
    self->topic->opaque_entries += has_failed || self->own.has_failed || group->judge.has_failed;
}

static void cut_batch_stats_record(struct filter_subscription *self, const struct filter_view *view,
                                   uint64_t ordinal, uint32_t rest) {
    uint32_t unacked = filter_mask_size(view->unacked, view->count);
    uint32_t within = filter_mask_count_common(view->unacked, view->layout, view->count);
    self->counts.accepted += filter_mask_count_common(view->ready, view->layout, view->count);
    if (delivery_find(self, ordinal)) return;
    self->counts.rejected += unacked - within - (filter_keeps_rest(self) ? rest : 0);
}

const struct broker_batch_acks *filter_entry_cut(struct filter_subscription *self,
                                                 const struct filter_member *member,
                                                 struct broker_delivery *delivery) {
    struct filter_group *group = member->group;
    uint64_t ordinal = delivery->entry->ordinal;
    const struct filter_view view = filter_view_build(self, delivery);
    bool is_unsteady = layout_choose(self, group, &view, ordinal);
    enum filter_doubt doubt = ack_ambiguity_of(self, group, &view, ordinal, is_unsteady);
    // All chunks of a message are sent whole, also if the filter has changed since the first one.
    enum form form = delivery->facts->is_chunk
                         ? FORM_STORED
                         : batch_form_choose(self, member, &view, ordinal, doubt);
    uint32_t rest = 0;
    // Most clients never acknowledge the whole entry if the batch came with an `ack_set`.
    if (doubt && form != FORM_PADDED && self->subscription->cursor) delivery->batch = NULL;
    if (form != FORM_STORED && filter_view_cut(self->topic, &view, form == FORM_PADDED, delivery)) {
        (form == FORM_PADDED ? padding_hide_in_ack_set : cut_batch_ack_set_build)(self, &view,
                                                                                  delivery);
        filter_mask_without(view.other, view.open, view.layout, view.count);
        rest = filter_mask_size(view.other, view.count);
        cut_batch_stats_record(self, &view, ordinal, rest);
    } else {
        uncut_batch_stats_record(self, group, delivery, form != FORM_STORED);
        filter_mask_fill(view.layout, view.count);
        form = FORM_STORED;
    }
    if (ordinal && delivery->facts->is_batch) {
        struct filter_delivery *made = delivery_add(self, group, &view, ordinal);
        made->form = form;
        made->doubt = doubt;
        made->has_rest = rest > 0;
    }
    return rest && self->divides
               ? filter_mask_as_batch_acks(self->topic, true, view.other, view.count)
               : NULL;
}

// ACKNOWLEDGEMENTS

static bool is_partial_ack(const struct broker_entry_id *id) {
    for (size_t i = 0; i < id->unacked_words; i++) {
        if (id->unacked[i]) return true;
    }
    return false;
}

// Returns whether an id may acknowledge the whole entry although no delivery to the consumer's
// group is remembered. The risk is that the id means all of a cut batch, not a single message; the
// entry's other messages must then stay.
static bool may_remove_entry(const struct filter_subscription *self,
                             const struct broker_consumer *consumer, uint64_t ordinal) {
    if (!filter_member_of(consumer)->group->number || !filter_keeps_rest(self)) return true;
    if (delivery_find(self, ordinal)) return false;
    const struct broker_pending *pending = broker_pending_of(self->subscription, ordinal);
    return ordinal > self->forgotten_last || (pending && pending->consumer == consumer);
}

// Returns how many messages a batch with this `ack_set` has at least.
static size_t min_batch_size(const uint64_t *words, size_t count) {
    while (count && !words[count - 1]) count--;
    return count ? 64 * count - (size_t)__builtin_clzll(words[count - 1]) : 0;
}

// Returns whether the id uses the indexes of the stored batch. Every cut batch is smaller than the
// stored one, so the size proves this for any delivery.
static bool has_stored_indexes(const struct filter_member *member,
                               const struct filter_delivery *delivery,
                               const struct broker_entry_id *id) {
    if (id->batch_size) return id->batch_size >= delivery->count;
    return min_batch_size(id->unacked, id->unacked_words) >= delivery->count ||
           member->pads_from == FILTER_DOUBT_NONE;
}

// Decides whether an id without the stored indexes can be mapped. An id for a whole batch names no
// indexes, so only a wrong size can rule it out.
static enum broker_filters_mapping cut_batch_ack_classify(const struct filter_delivery *delivery,
                                                          const struct broker_entry_id *id) {
    bool is_padded = delivery->form == FORM_PADDED;
    if (id->batch_size &&
        (is_padded || id->batch_size != filter_mask_size(delivery->masks, delivery->count)))
        return BROKER_FILTERS_UNKNOWN;
    bool is_sure =
        !is_padded && delivery->doubt <= (id->batch_size ? FILTER_DOUBT_SIZE : FILTER_DOUBT_NONE);
    return is_sure || !is_partial_ack(id) ? BROKER_FILTERS_MAPPED : BROKER_FILTERS_AMBIGUOUS;
}

// Whether an id with the stored indexes acknowledges any message of the layout.
static bool id_acks_any_in_layout(const struct filter_delivery *delivery,
                                  const struct broker_entry_id *id) {
    for (size_t i = 0; i < filter_mask_words(delivery->count); i++) {
        if (delivery->masks[i] & ~(i < id->unacked_words ? id->unacked[i] : 0)) return true;
    }
    return false;
}

// Maps the id to the indexes of the stored batch. Messages outside the layout stay unacknowledged
// in the mapped id; otherwise two transactions would conflict over them. They are acknowledged
// directly, unless they are kept for other consumers.
static void id_map_to_stored(struct filter_subscription *self, struct filter_delivery *delivery,
                             struct broker_entry_id *id, bool is_stored, struct rt_arena *arena) {
    uint32_t count = delivery->count;
    size_t words = filter_mask_words(count);
    uint64_t *mapped = rt_arena_zero(arena, 2 * words, sizeof(*mapped)), *outside = mapped + words;
    if (is_stored)
        filter_mask_copy(mapped, count, id->unacked, id->unacked_words);
    else
        filter_mask_to_stored_indexes(mapped, id->unacked, id->unacked_words, delivery->masks,
                                      count);
    filter_mask_and(open_mask_of(delivery), open_mask_of(delivery), mapped, count);
    filter_mask_fill(outside, count);
    filter_mask_without(outside, outside, delivery->masks, count);
    filter_mask_or(mapped, mapped, outside, count);
    *id = (struct broker_entry_id){
        .position = id->position, .unacked = mapped, .unacked_words = words, .batch_size = count};
    if (!delivery->has_rest || !filter_keeps_rest(self))
        (void)broker_subscription_ack(self->subscription, delivery->ordinal, delivery->masks,
                                      words);
}

static void entry_redeliver(struct broker_subscription *subscription, uint64_t ordinal) {
    broker_subscription_drop_pending(subscription, ordinal);
    (void)broker_ordinal_set_add(&subscription->again, ordinal);
    broker_subscription_wake(subscription);
}

// Offers a padded batch again after an acknowledgement was ignored. The Go client never
// acknowledges such a batch as a whole, so it would stay at the consumer.
static void padded_batch_redeliver(const struct broker_consumer *consumer,
                                   const struct filter_delivery *delivery) {
    const struct broker_pending *pending =
        broker_pending_of(consumer->subscription, delivery->ordinal);
    if (delivery->form == FORM_PADDED && pending && pending->consumer == consumer &&
        consumer->subscription->type == BROKER_SUB_SHARED)
        entry_redeliver(consumer->subscription, delivery->ordinal);
}

// Returns whether the `ack_set` may combine several deliveries of a batch. Outside transactions,
// the Go client merges their indexes and sends no size. For a batch in doubt such a set proves
// nothing, even if all bits are cleared.
static bool ack_set_may_merge_deliveries(const struct filter_member *member,
                                         const struct filter_delivery *delivery,
                                         const struct broker_entry_id *id) {
    return member->may_sum && delivery->doubt && id->unacked_words && !id->batch_size;
}

static enum broker_filters_mapping ack_id_map(struct filter_member *member,
                                              struct filter_delivery *delivery,
                                              struct broker_entry_id *id, bool is_in_txn,
                                              struct rt_arena *arena) {
    struct filter_subscription *self = filter_subscription_of(member->consumer->subscription);
    if (!is_in_txn && ack_set_may_merge_deliveries(member, delivery, id)) {
        // For this client only an id for the whole entry can count, and padding would prevent that
        // id.
        member->pads_from = FILTER_DOUBT_NEVER;
        delivery->pads_next = delivery->is_in_txns = false;
        padded_batch_redeliver(member->consumer, delivery);
        return BROKER_FILTERS_AMBIGUOUS;
    }
    delivery->is_in_txns |= is_in_txn && id->unacked_words;
    bool is_stored = has_stored_indexes(member, delivery, id);
    enum broker_filters_mapping mapping =
        is_stored ? BROKER_FILTERS_MAPPED : cut_batch_ack_classify(delivery, id);
    if (is_stored && is_in_txn && !id_acks_any_in_layout(delivery, id))
        mapping = BROKER_FILTERS_UNKNOWN;
    if (is_partial_ack(id) && (mapping || delivery->form == FORM_PADDED)) {
        delivery->pads_next = true;
        consumer_switch_to_padding(self, member, delivery->doubt);
    }
    if (mapping && !is_in_txn) padded_batch_redeliver(member->consumer, delivery);
    if (mapping) return mapping;
    bool leaves_rest = delivery->has_rest && filter_keeps_rest(self);
    if (id->unacked_words || leaves_rest) id_map_to_stored(self, delivery, id, is_stored, arena);
    return BROKER_FILTERS_MAPPED;
}

enum broker_filters_mapping broker_filters_map_ack(struct broker_consumer *consumer,
                                                   struct broker_entry_id *id, bool is_in_txn,
                                                   struct rt_arena *arena) {
    const struct broker_subscription *subscription = consumer->subscription;
    struct filter_subscription *self = filter_subscription_of(subscription);
    uint64_t group = filter_member_of(consumer)->group->number;
    uint64_t ordinal =
        broker_ordinal_of(managed_ledger_spans(subscription->topic->log), id->position);
    if (!ordinal || (!group && !self->changes) ||
        broker_acks_has(broker_subscription_acks(subscription), ordinal))
        return BROKER_FILTERS_MAPPED;
    struct filter_delivery *delivery = delivery_find(self, ordinal);
    if (!delivery || delivery->group != group) {
        bool is_known = !is_partial_ack(id) && may_remove_entry(self, consumer, ordinal);
        return is_known ? BROKER_FILTERS_MAPPED : BROKER_FILTERS_UNKNOWN;
    }
    if (delivery->count == 1) return BROKER_FILTERS_MAPPED;  // it is never cut
    return ack_id_map(filter_member_of(consumer), delivery, id, is_in_txn, arena);
}

// An entry that is not pending is already being redelivered.
void broker_filters_on_ack(struct broker_subscription *subscription,
                           struct proto_ml_position position) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(subscription->topic->log), position);
    struct filter_delivery *delivery = self && self->divides ? delivery_find(self, ordinal) : NULL;
    if (!delivery || !delivery->has_rest ||
        filter_mask_size(open_mask_of(delivery), delivery->count))
        return;
    const struct broker_pending *pending = broker_pending_of(subscription, ordinal);
    if (!pending) return;
    broker_stats_acked(pending->consumer, pending->messages);
    entry_redeliver(subscription, ordinal);
}

// SEEKS

void filter_seek_forget(struct filter_subscription *self) {
    rt_free(self->sought.words);
    self->sought.words = NULL;
    self->sought.ordinal = 0;
}

void filter_deliveries_rewind(struct filter_subscription *self) {
    filter_seek_forget(self);
    self->sought_padded = 0;
    if (self->divides) self->forgotten_last = broker_subscription_sent_bound(self->subscription);
}

// If consumers share the messages of a batch (`divides`), the id does not tell which messages its
// delivery had, so the whole batch is delivered again.
void broker_filters_seek(struct broker_subscription *subscription,
                         const struct broker_entry_id *id) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    filter_deliveries_rewind(self);
    if (!is_partial_ack(id) || self->divides || !subscription->topic->settings.acks_batch_indexes)
        return;
    size_t size = id->unacked_words * sizeof(*id->unacked);
    self->sought.ordinal =
        broker_ordinal_of(managed_ledger_spans(subscription->topic->log), id->position);
    self->sought.words = memcpy(rt_alloc(size), id->unacked, size);
    self->sought.word_count = id->unacked_words;
}

bool filter_seek_apply(struct filter_subscription *self, struct filter_group *group,
                       const struct filter_view *view, uint64_t ordinal) {
    if (!ordinal || ordinal != self->sought.ordinal) return false;
    if (view->opened->messages.form == BROKER_ENTRY_BATCH &&
        !layout_choose(self, group, view, ordinal)) {
        bool is_padded = min_batch_size(self->sought.words, self->sought.word_count) > view->count;
        // The client skips the messages in front of the index that it has named.
        if (is_padded) self->sought_padded = ordinal;
        if (is_padded)
            filter_mask_copy(view->other, view->count, self->sought.words, self->sought.word_count);
        else
            filter_mask_to_stored_indexes(view->other, self->sought.words, self->sought.word_count,
                                          view->layout, view->count);
        (void)broker_subscription_ack(self->subscription, ordinal, view->other,
                                      filter_mask_words(view->count));
    }
    filter_seek_forget(self);
    return true;
}
