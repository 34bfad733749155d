#include "broker/features/queues/filters/selection.h"

#include "broker/features/queues/filters/deliveries.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/queues/filters/groups.h"
#include "broker/topic/events.h"

static void rejection_record(struct filter_subscription *self, uint32_t messages,
                             uint64_t ordinal) {
    self->counts.rejected += messages;
    (void)filter_kept_entry_remove(self, ordinal);
    BROKER_HAPPENED(self->subscription->topic, BROKER_EVENT_FILTERED, ordinal, ordinal,
                    .subscription = self->subscription);
}

static enum broker_dispatch_decision entry_drop(struct filter_subscription *self,
                                                const struct filter_view *view, uint64_t ordinal) {
    rejection_record(self, filter_mask_size(view->unacked, view->count), ordinal);
    return BROKER_DISPATCH_SKIP;
}

bool filter_entry_is_rejected(struct filter_subscription *self, const struct managed_entry *entry,
                              const struct broker_entry_facts *facts) {
    const struct broker_delivery delivery = {.entry = entry, .facts = facts};
    if (!facts->is_batch) {
        if (filter_single_message_passes(self, &delivery)) return false;
        rejection_record(self, 1, entry->ordinal);
        return true;
    }
    const struct filter_view view = filter_view_build(self, &delivery);
    if (filter_mask_size(view.open, view.count)) return false;
    (void)entry_drop(self, &view, entry->ordinal);
    return true;
}

// CHOOSING THE CONSUMER

enum interest {
    NO_INTEREST,
    // The group accepts messages, but a transaction holds them, or the batch must stay whole.
    LATENT_INTEREST,
    INTEREST
};

// Returns whether the batch must stay whole because a consumer has no filter. That consumer would
// get the rest of a divided batch with an `ack_set`, and most clients never acknowledge such a
// batch.
static bool should_keep_batch_whole(const struct filter_subscription *self,
                                    const struct filter_view *view) {
    return view->count > 1 && !self->own.identity.size &&
           filter_mask_size(view->unacked, view->count) == view->count &&
           filter_group_find(self, RT_BYTES(NULL, 0));
}

static enum interest group_interest_in_entry(struct filter_subscription *self,
                                             struct filter_group *group,
                                             const struct filter_view *view) {
    const uint64_t *mask = filter_get_match_mask(self->topic, &group->judge, view->opened);
    uint32_t accepted = filter_mask_count_common(mask, view->open, view->count);
    if (!accepted) return NO_INTEREST;
    if (accepted < filter_mask_size(view->open, view->count) && should_keep_batch_whole(self, view))
        return LATENT_INTEREST;
    return filter_mask_count_common(mask, view->ready, view->count) ? INTEREST : LATENT_INTEREST;
}

// Returns whether the entry must wait behind the entries that are kept for the group. That applies
// to a new entry, and to one of lower priority, which may have been read for another group.
static bool must_wait_in_group(const struct filter_subscription *self,
                               const struct filter_group *group, uint64_t ordinal) {
    if (!filter_group_is_behind(group)) return false;
    return self->subscription->reads == BROKER_READS_NEW ||
           queue_waiting_has_higher_priority(&group->waiting, self->subscription, ordinal);
}

// Returns the first consumer that accepts the entry and has permits, or NULL. Marks the groups for
// which the entry would have to wait.
static struct broker_consumer *recipient_find(struct filter_subscription *self,
                                              const struct filter_view *view, uint64_t ordinal,
                                              bool *is_of_interest) {
    struct broker_consumer *first = NULL;
    for (struct filter_group *group = self->groups; group; group = group->hh.next) {
        enum interest interest = group_interest_in_entry(self, group, view);
        *is_of_interest |= interest != NO_INTEREST;
        group->is_owed = interest == INTEREST;
        if (group->is_owed && !must_wait_in_group(self, group, ordinal))
            first = filter_recipient_prefer(first, filter_group_recipient(group));
    }
    return first;
}

// Acknowledges the messages that are to be dropped. This cannot wait: transactions may hold the
// other messages of the batch, and nothing reads it again after their commit.
static void unwanted_messages_ack(struct filter_subscription *self, const struct filter_view *view,
                                  uint64_t ordinal) {
    filter_mask_copy(view->other, view->count, NULL, 0);
    for (struct filter_group *group = self->groups; group; group = group->hh.next)
        filter_mask_or(view->other, view->other,
                       filter_get_match_mask(self->topic, &group->judge, view->opened),
                       view->count);
    filter_mask_and(view->other, view->open, self->keepers ? view->open : view->other, view->count);
    if (filter_mask_size(view->other, view->count) < filter_mask_size(view->unacked, view->count))
        (void)broker_subscription_ack(self->subscription, ordinal, view->other,
                                      filter_mask_words(view->count));
}

// With Key_Shared all consumers have the same filter. The last consumer may have left while the
// entry was read.
enum broker_dispatch_decision filter_entry_accept(struct filter_subscription *self,
                                                  const struct broker_delivery *delivery,
                                                  struct broker_consumer **consumer) {
    uint64_t ordinal = delivery->entry->ordinal;
    struct filter_group *group = *consumer ? filter_member_of(*consumer)->group : self->groups;
    if (!group || filter_has_to_yield(self, delivery->entry)) return BROKER_DISPATCH_WAIT;
    const struct filter_view view = filter_view_build(self, delivery);
    if (filter_seek_apply(self, group, &view, ordinal)) {
        filter_topic_wake_later(self->topic);
        return BROKER_DISPATCH_WAIT;
    }
    if (!filter_mask_size(view.open, view.count)) return entry_drop(self, &view, ordinal);
    bool is_taken = group_interest_in_entry(self, group, &view) == INTEREST &&
                    !must_wait_in_group(self, group, ordinal);
    if (!is_taken && !filter_evaluate_for_groups(self, view.opened)) return BROKER_DISPATCH_WAIT;
    bool was_kept = filter_kept_entry_remove(self, ordinal), is_of_interest = false;
    if (is_taken) return BROKER_DISPATCH_SEND;
    struct broker_consumer *recipient = recipient_find(self, &view, ordinal, &is_of_interest);
    if (recipient) {
        *consumer = recipient;
        return BROKER_DISPATCH_SEND;
    }
    if (!is_of_interest && !self->keepers) return entry_drop(self, &view, ordinal);
    if (!was_kept) self->counts.rescheduled += filter_mask_size(view.open, view.count);
    if (ordinal && broker_subscription_is_shared(self->subscription))
        filter_kept_entry_add(self, ordinal);
    if (ordinal &&
        filter_mask_size(view.ready, view.count) < filter_mask_size(view.open, view.count))
        unwanted_messages_ack(self, &view, ordinal);
    return BROKER_DISPATCH_DEFER;
}

// REQUESTS ABOUT AN ENTRY

static struct broker_filters_tally messages_tally(struct filter_subscription *self,
                                                  const struct broker_entry_messages *messages,
                                                  struct rt_bytes producer, int32_t batch_index) {
    uint32_t count = messages->count;
    size_t words = filter_mask_words(count);
    uint64_t *asked = rt_alloc_zero(4 * words, sizeof(*asked)), work = 0;
    uint64_t *wanted = asked + words, *accepted = wanted + words, *mask = accepted + words;
    if (batch_index >= 0 && (uint32_t)batch_index < count)
        filter_mask_set(asked, (uint32_t)batch_index);
    else
        filter_mask_fill(asked, count);
    (void)filter_apply(&self->own.filter, messages, producer, wanted, &work);
    filter_mask_and(wanted, wanted, asked, count);
    if (!self->groups) filter_mask_fill(accepted, count);
    for (struct filter_group *group = self->groups; group; group = group->hh.next) {
        if (work > FILTER_ENTRY_WORK_MAX)  // as if the other filters could not judge it
            filter_mask_fill(mask, count);
        else
            (void)filter_apply(&group->judge.filter, messages, producer, mask, &work);
        filter_mask_or(accepted, accepted, mask, count);
    }
    struct broker_filters_tally tally = {.accepted =
                                             filter_mask_count_common(wanted, accepted, count)};
    tally.unmatched = filter_mask_size(wanted, count) - tally.accepted;
    tally.rejected = filter_mask_size(asked, count) - filter_mask_size(wanted, count);
    rt_free(asked);
    return tally;
}

struct broker_filters_tally broker_filters_tally(const struct broker_subscription *subscription,
                                                 struct rt_bytes entry, int32_t batch_index) {
    struct filter_subscription *self = filter_subscription_of(subscription);
    struct broker_entry_messages messages = {.count_max = FILTER_MESSAGES_MAX};
    struct broker_entry_facts facts;
    if (broker_entry_facts(entry, &facts)) return (struct broker_filters_tally){.accepted = 1};
    struct broker_filters_tally tally = {.accepted = batch_index < 0 ? facts.messages : 1};
    if (!self || facts.is_marker) return tally;
    if (!broker_entry_messages_read(&messages, entry) && messages.form != BROKER_ENTRY_OPAQUE)
        tally = messages_tally(self, &messages, facts.producer, batch_index);
    broker_entry_messages_fini(&messages);
    return tally;
}
