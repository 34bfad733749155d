#include "broker/http/trace/trace_states.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/http/call/call.h"
#include "broker/http/call/fields.h"
#include "broker/features/queues/expiry/expiry.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/queues/priorities/priorities.h"
#include "broker/features/queues/retries/retries.h"
#include "broker/features/queues/retries/sent_back.h"
#include "broker/features/replication/replication.h"
#include "broker/features/transactions/stats.h"
#include "broker/topic/blocked_reason.h"

// Beyond COUNTED_MAX entries, the number of unacknowledged ones is estimated instead of counted.
enum { STATES_MAX = 100, COUNTED_MAX = 1 << 18, OPENED_BYTES_MAX = 64 << 20, TEXT_SIZE = 2048 };

// One message on one subscription.
struct view {
    const struct broker_subscription *subscription;
    const struct trace_subject *subject;
    const struct broker_acks *acks;
    struct broker_retry_status retry;  // zero: it has not failed
    uint64_t now_ms;
    struct rt_arena arena;
    json_t *out;
};

// Returns true if it has set the state.
typedef bool state_fn(struct view *view);

RT_PRINTF(3, 4)
static bool state_set(struct view *view, const char *state, const char *format, ...) {
    char text[TEXT_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    field_text(view->out, "state", rt_bytes_of(state));
    field_text(view->out, "text", rt_bytes_of(text));
    return true;
}

// Sets the member `until`, and returns the time as a text.
static const char *until_field_set(struct view *view, uint64_t ms) {
    field_int(view->out, "until", ms);
    return field_time(&view->arena, ms);
}

// Applies the subscription's filter to the entry. The call has a budget for this, because each
// subscription with a filter decodes the entry again.
static enum broker_filters_fate filter_outcome_find(struct view *view) {
    const struct trace_subject *subject = view->subject;
    if (!subject->facts || !view->subscription->is_filtered) return BROKER_FILTERS_MATCHES;
    if (*subject->opened_bytes >= OPENED_BYTES_MAX) {
        field_bool(view->out, "isFilterSkipped", true);
        return BROKER_FILTERS_MATCHES;
    }
    *subject->opened_bytes += subject->plain_size;
    return broker_filters_fate(
        broker_filters_tally(view->subscription, subject->entry, subject->index));
}

// STATES

static bool is_acknowledged(struct view *view) {
    const struct trace_subject *subject = view->subject;
    const struct broker_batch_acks *left = broker_acks_batch(view->acks, subject->ordinal);
    size_t index = (size_t)subject->index;
    bool is_left = !left || subject->index < 0 ||
                   (index / 64 < left->word_count && left->words[index / 64] >> index % 64 & 1);
    if (broker_acks_has(view->acks, subject->ordinal) || !is_left)
        return state_set(view, "acknowledged", "acknowledged or removed%s",
                         filter_outcome_find(view) == BROKER_FILTERS_REJECTED
                             ? "; it does not match the subscription's present filter"
                             : "");
    if (left && subject->index < 0 && subject->facts)
        field_int(view->out, "unacknowledgedMessages",
                  broker_batch_acks_left(left, subject->facts->messages));
    return false;
}

static bool is_acknowledged_in_transaction(struct view *view) {
    const struct trace_subject *subject = view->subject;
    return view->subscription->cursor &&
           broker_txn_holds_entry(view->subscription, subject->ordinal, subject->index) &&
           state_set(view, "acknowledgedInTransaction",
                     "acknowledged in a transaction that is still open");
}

// Sets the state of a message that a filter excludes. Its entry may still be pending, since a
// consumer gets only the matching part of a batch.
static bool is_filtered(struct view *view) {
    enum broker_filters_fate fate = filter_outcome_find(view);
    if (fate == BROKER_FILTERS_REJECTED)
        return state_set(view, "filtered", "does not match the subscription's filter");
    return fate == BROKER_FILTERS_UNMATCHED &&
           state_set(view, "unmatched", "matches the filter of no connected consumer");
}

// Returns the consumer that has the entry, or NULL.
static const struct broker_consumer *holder_of(const struct broker_subscription *subscription,
                                               uint64_t ordinal) {
    if (broker_subscription_is_shared(subscription)) {
        const struct broker_pending *pending = broker_pending_of(subscription, ordinal);
        return pending ? pending->consumer : NULL;
    }
    bool is_sent = ordinal < broker_subscription_first_new(subscription) &&
                   !broker_ordinal_set_has(&subscription->again, ordinal) &&
                   !rt_timer_is_armed(&subscription->takeover);
    return is_sent ? subscription->active : NULL;
}

static bool is_pending(struct view *view) {
    const struct broker_consumer *consumer = holder_of(view->subscription, view->subject->ordinal);
    if (!consumer) return false;
    const char *address = consumer->party.address ? consumer->party.address : "";
    field_text(view->out, "consumer", consumer->name);
    field_text(view->out, "address", rt_bytes_of(address));
    return state_set(view, "pending", "sent to consumer '%s' at %s, and not acknowledged yet",
                     rt_arena_text(&view->arena, consumer->name), address);
}

static const char *transaction_field_set(struct view *view, struct broker_txn_id id) {
    const char *text = rt_arena_print(&view->arena, "%" PRIu64 ":%" PRIu64, id.most, id.least);
    field_text(view->out, "transaction", rt_bytes_of(text));
    return text;
}

static bool is_never_delivered(struct view *view) {
    const struct broker_entry_facts *facts = view->subject->facts;
    struct proto_ml_position first;
    bool is_aborted = false;
    if (!facts) return false;
    if (facts->is_marker)
        return state_set(view, "marker", "a marker of the broker, which no consumer gets");
    if (broker_sent_back_is_for_other(view->subscription, facts))
        return state_set(view, "forOther",
                         "a dead letter that was sent back to another subscription");
    if (facts->has_txn)
        (void)broker_txn_is_on_topic(view->subscription->topic, &facts->txn, &first, &is_aborted);
    return is_aborted && state_set(view, "aborted", "never delivered: transaction %s was aborted",
                                   transaction_field_set(view, facts->txn));
}

static bool is_behind_transaction(struct view *view) {
    const struct broker_topic *topic = view->subscription->topic;
    struct broker_txn_stats stats;
    if (view->subject->ordinal <= broker_topic_last_readable(topic)) return false;
    broker_txn_topic_stats(topic, &stats);
    if (!stats.open)
        return state_set(view, "behindTransaction", "held until transactions are recovered");
    return state_set(view, "behindTransaction", "held until transaction %s has ended",
                     transaction_field_set(view, stats.oldest));
}

static bool is_expired(struct view *view) {
    const struct broker_entry_facts *facts = view->subject->facts;
    uint64_t deadline_ms = facts ? broker_expiry_deadline(view->subscription->topic, facts) : 0;
    if (deadline_ms) field_int(view->out, "expiresAt", deadline_ms);
    return deadline_ms && deadline_ms <= view->now_ms &&
           state_set(view, "expired", "never delivered: it has expired at %s",
                     field_time(&view->arena, deadline_ms));
}

static bool is_failed(struct view *view) {
    const struct broker_retry_status *retry = &view->retry;
    const char *plural = retry->failures == 1 ? "" : "s";
    if (retry->is_dead)
        return state_set(view, "deadLettering", "waits for its copy in the dead-letter topic");
    return retry->due_ms &&
           state_set(view, "retryWaiting", "retried at %s, after %" PRIu32 " failure%s",
                     until_field_set(view, retry->due_ms), retry->failures, plural);
}

// Sets the state of a delayed message. Only some subscription types delay messages, and without
// consumers the type is undecided.
static bool is_delayed(struct view *view) {
    const struct broker_subscription *subscription = view->subscription;
    const struct broker_entry_facts *facts = view->subject->facts;
    if (!facts || facts->deliver_at_ms <= (int64_t)view->now_ms ||
        !subscription->topic->settings.delays ||
        (subscription->consumer_count && !broker_subscription_is_shared(subscription)))
        return false;
    return state_set(view, "delayed", "delayed until %s%s",
                     until_field_set(view, (uint64_t)facts->deliver_at_ms),
                     subscription->consumer_count ? "" : ", for Shared and Key_Shared consumers");
}

// Returns the unacknowledged entries before the message.
static uint64_t entries_ahead(const struct view *view, bool *is_estimate) {
    const struct broker_acks *acks = view->acks;
    uint64_t ordinal = view->subject->ordinal, ahead = ordinal - 1 - acks->done;
    *is_estimate = acks->behind && ahead > COUNTED_MAX;
    if (*is_estimate) {
        uint64_t last =
            broker_ledger_list_last(managed_ledger_spans(view->subscription->topic->log));
        return (uint64_t)((double)ahead * (double)broker_acks_backlog(acks, last) /
                          (double)(last - acks->done));
    }
    for (uint64_t from = acks->done + 1; acks->behind && from < ordinal; from += 64) {
        uint64_t word = broker_acks_word(acks, from);
        if (ordinal - from < 64) word &= (UINT64_C(1) << (ordinal - from)) - 1;
        ahead -= (uint64_t)__builtin_popcountll(word);
    }
    return ahead;
}

static const char *priority_field_set(struct view *view) {
    unsigned level = 0;
    if (!broker_priority_of(view->subscription->topic, view->subject->ordinal, &level)) return "";
    field_int(view->out, "priority", level);
    return rt_arena_print(&view->arena, " in the log, with priority %u", level);
}

static bool is_waiting(struct view *view) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    struct rt_buf reason = {0};
    bool is_estimate = false;
    uint64_t ahead = entries_ahead(view, &is_estimate);
    field_int(view->out, "entriesAhead", ahead);
    (void)broker_subscription_blocked_reason(view->subscription, whys);
    field_text(view->out, "reason", rt_bytes_of(broker_block_name(whys[0].block)));
    broker_blocked_reason_print(&whys[0], &reason);
    state_set(view, "waiting", "waits behind %s%" PRIu64 " unacknowledged %s%s. %.*s",
              is_estimate ? "about " : "", ahead, ahead == 1 ? "entry" : "entries",
              priority_field_set(view), (int)reason.size, (const char *)reason.data);
    rt_buf_fini(&reason);
    return true;
}

static bool is_unreplicated(struct view *view) {
    bool is_estimate = false;
    uint64_t ahead = entries_ahead(view, &is_estimate);
    field_int(view->out, "entriesAhead", ahead);
    return state_set(view, "waiting",
                     "not confirmed by the other cluster yet; %s%" PRIu64 " entries are before it",
                     is_estimate ? "about " : "", ahead);
}

// The first state that applies is shown.
static state_fn *const subscription_states[] = {is_acknowledged,    is_acknowledged_in_transaction,
                                                is_filtered,        is_pending,
                                                is_never_delivered, is_behind_transaction,
                                                is_expired,         is_failed,
                                                is_delayed,         is_waiting};
static state_fn *const replicator_states[] = {is_acknowledged, is_never_delivered,
                                              is_behind_transaction, is_unreplicated};

// ALL SUBSCRIPTIONS

static json_t *state_json(const struct broker_subscription *subscription,
                          const struct trace_subject *subject, state_fn *const *state) {
    struct view view = {.subscription = subscription,
                        .subject = subject,
                        .acks = broker_subscription_acks(subscription),
                        .now_ms = broker_stats_now_ms(subscription->topic->topics),
                        .out = json_object()};
    field_text(view.out, "name", rt_bytes_of(subscription->name));
    if (broker_retries_get_status(subscription, subject->ordinal, &view.retry)) {
        field_int(view.out, "failures", view.retry.failures);
        field_bool(view.out, "isSuspect", view.retry.is_suspect);
        if (view.retry.cause) field_text(view.out, "lastFailure", rt_bytes_of(view.retry.cause));
    }
    while (!(*state)(&view)) state++;
    rt_arena_fini(&view.arena);
    return view.out;
}

size_t trace_states_add(const struct admin_call *call, const struct broker_topic *topic,
                        const struct trace_subject *subject, const char *only, json_t *states) {
    size_t omitted = 0;
    for (int of_cursors = 0; of_cursors <= 1; of_cursors++) {
        const struct broker_subscription *one = of_cursors ? topic->cursors : topic->subscriptions;
        for (; one; one = one->hh.next) {
            if (one->is_system || (only && strcmp(one->name, only) != 0) ||
                (of_cursors && !broker_replication_cluster(one)) ||
                !admin_sees_subscription(call, &topic->name, rt_bytes_of(one->name)))
                continue;
            if (json_array_size(states) == STATES_MAX)
                omitted++;
            else
                json_array_append_new(
                    states,
                    state_json(one, subject, of_cursors ? replicator_states : subscription_states));
        }
    }
    return omitted;
}
