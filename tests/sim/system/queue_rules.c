// The rules of filters, expiry, retries and priorities. Most are about the moment at which a broker
// has sent a message. A consumer with a prefetch queue knows only a time before that moment.
#include "runtime/digest/crc32c.h"
#include "tests/sim/system/queues.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/standby/pair.h"

enum {
    CLOCK_SKEW_MS = 100,
    ROUNDING_MS = 2,
    MOVE_MS = 200,   // from a decision of the load manager until the owner closes the topics
    TRAVEL_MS = 200  // until a broker knows that a consumer is gone, or a consumer has a message
};

// Consumers of the Shared subscription that have ended without closing.
static struct losses {
    unsigned kills, crashes;  // by steps; by messages
    uint64_t last_ns;
} losses[REGIONS][TOPICS];

void queue_consumer_lost(struct audience_place place, bool has_crashed) {
    struct losses *own = &losses[place.region][place.topic];
    if (place.audience != SHARED) return;
    own->kills += !has_crashed;
    own->crashes += has_crashed;
    own->last_ns = now_ns();
}

// Whether the subscription has had neither a disturbance nor a lost consumer since a time.
static bool is_steady_since(struct audience_place place, uint64_t time_ns) {
    return oracle_calm_ns(place.region) < time_ns &&
           losses[place.region][place.topic].last_ns + MILLISECONDS(TRAVEL_MS) < time_ns;
}

static bool is_chunked(const struct message *message) {
    return message->size > CHUNK_SIZE;
}

// WHAT IS EXCUSED

static bool has_colour(const struct message *message, unsigned colours) {
    return colours >> message->traits.colour & 1;
}

static bool passes(struct filter filter, const struct message *message) {
    return has_colour(message, filter.colours);
}

static bool is_wanted(const struct message *message, struct audience_place place) {
    return !uses(FILTERS) || is_sorted(place) || passes(filter_of(place, false), message);
}

bool queue_filter_may_pass(const struct message *message, struct audience_place place) {
    return is_wanted(message, place) ||
           has_colour(message, subscription_changes_of(place)->former_colours);
}

static bool has_property(const struct client_message *delivered, struct rt_bytes key) {
    for (size_t i = 0; i < delivered->properties_count; i++) {
        if (rt_bytes_equal(delivered->properties[i].key, key)) return true;
    }
    return false;
}

bool queue_is_sent_back(const struct client_message *delivered) {
    return has_property(delivered, RT_BYTES_LITERAL("queue.onlyFor"));
}

static uint64_t skew_ns(void) {
    return MILLISECONDS(CLOCK_SKEW_MS + pair_deadline_shift_ms());
}

static uint64_t lifetime_ns(const struct message *message) {
    return MILLISECONDS(message->delay_ms + message->traits.ttl_ms);
}

bool queue_may_have_expired(const struct message *message) {
    return message->traits.ttl_ms &&
           now_ns() + skew_ns() >= message->sent_ns + lifetime_ns(message);
}

static unsigned failures_possible(const struct message *message, struct audience_place place);

bool queue_may_be_given_up(const struct message *message, struct audience_place place) {
    return (keeps_expired(place) && queue_may_have_expired(message)) ||
           failures_possible(message, place) > RETRIES_MAX;
}

bool queue_excuses(const struct message *message, struct audience_place place) {
    if (place.audience == DEAD_LETTERS || !is_wanted(message, place)) return true;
    if (has_colour(message, subscription_changes_of(place)->unsure_colours)) return true;
    if (place.audience == SHARED && message->in[place.region].is_dead_letter) return true;
    return !keeps_expired(place) && queue_may_have_expired(message);
}

// EXPIRY. A broker counts a relative time from a moment before its receipt.

static void expiry_check(const struct queue_consumer *self, const struct message *message,
                         uint64_t permitted_ns) {
    const struct traits *traits = &message->traits;
    if (!traits->ttl_ms || is_chunked(message) || self->place.audience == SHADOWING) return;
    if (!traits->has_absolute_expiry && message->state != CONFIRMED) return;
    uint64_t start_ns = traits->has_absolute_expiry ? message->sent_ns : message->confirmed_ns;
    uint64_t deadline_ns = start_ns + lifetime_ns(message) + skew_ns();
    uint64_t sent_ns = permitted_ns;
    if (self->filled_ns > sent_ns + MILLISECONDS(TRAVEL_MS) &&
        oracle_calm_ns(self->place.region) < self->filled_ns)
        sent_ns = self->filled_ns - MILLISECONDS(TRAVEL_MS);
    run.verdict->reached[REACHED_DEADLINE]++;
    if (sent_ns > deadline_ns)
        rule_broken("nothing arrives late", "%s got %s, sent after %llu ms and expired at %llu ms",
                    audience_text(self->place), message_text(message),
                    (unsigned long long)(sent_ns / RT_NS_PER_MS),
                    (unsigned long long)(deadline_ns / RT_NS_PER_MS));
}

// PRIORITIES

// An open transaction hides the messages behind it.
static bool may_be_hidden(const struct message *message) {
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (m->txn && !m->is_half && m->topic == message->topic && m->region == message->region &&
            m->queued_ns <= message->confirmed_ns)
            return true;
    }
    return false;
}

// Whether the message has been waiting for this consumer, and for no other one, since a time.
static bool has_been_ready(const struct queue_consumer *self, const struct message *message,
                           uint64_t since_ns) {
    struct audience_place place = self->place;
    if (message->region != place.region || !oracle_is_awaited(message, place)) return false;
    if (message->confirmed_ns >= since_ns || message->delay_ms || message->traits.ttl_ms)
        return false;
    if (is_sorted(place) && passes(filter_of(place, !self->is_second), message)) return false;
    if (is_retried(place) && !is_steady_since(place, message->queued_ns)) return false;
    return !is_chunked(message) && !may_be_hidden(message);
}

// With retries, a message that a lost consumer may have had is sent alone, before all others.
static void priority_check(const struct queue_consumer *self, const struct message *message,
                           int32_t partition, uint64_t permitted_ns) {
    struct audience_place place = self->place;
    if (!is_prioritized(place) || uses(FAIRNESS) || is_chunked(message)) return;
    if (topic_changes[place.region].has_no_priorities) return;
    if (oracle_is_lenient(message, place) || !is_steady_since(place, permitted_ns)) return;
    if (is_retried(place) && !is_steady_since(place, message->queued_ns)) return;
    // A consumer with a new filter gets the messages that were kept for it oldest first.
    if (is_sorted(place) && message->queued_ns < self->began_ns) return;
    oracle_limits_apply();
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (m->partition != partition || !has_been_ready(self, m, permitted_ns)) continue;
        run.verdict->reached[REACHED_OVERTAKING] += m < message;
        if (m->traits.priority > message->traits.priority)
            rule_broken("higher priorities come first", "%s got message %d of level %u before %s",
                        audience_text(place), (int)(message - messages), message->traits.priority,
                        message_text(m));
    }
}

// RETRIES

// Holds for dead letters and for letters that were sent back, which both name their origin.
static void letter_check_once(struct message *message, struct audience_place place,
                              const struct client_message *delivered, bool is_sent_back) {
    struct presence *presence = &message->in[place.region];
    struct letter_copy *last = is_sent_back ? &presence->sent_back : &presence->letter;
    const struct client_id *id = &delivered->id;
    uint32_t origin = 0;
    for (size_t i = 0; i < delivered->properties_count; i++) {
        if (rt_bytes_equal(delivered->properties[i].key, RT_BYTES_LITERAL("ORIGIN_MESSAGE_ID")))
            origin = rt_crc32c(0, delivered->properties[i].value);
    }
    // Each region sends its own letter back, and the two may name the same id.
    if (is_sent_back) origin = rt_crc32c(origin, delivered->replicated_from);
    bool is_excused =
        presence->may_die_twice || presence->may_be_twice || oracle_is_lenient(message, place);
    for (unsigned r = 0; is_sent_back && r < run.regions; r++) {
        if (rt_bytes_equal(delivered->replicated_from, rt_bytes_of(region_names[r])))
            is_excused |= message->in[r].may_die_twice;
    }
    if (last->position.is_known && last->origin == origin && !position_is_at(last->position, id) &&
        !is_excused)
        rule_broken("a letter is stored once", "%s %s at %lld:%lld, and before at %lld:%lld",
                    message_text(message), is_sent_back ? "has come back" : "is a dead letter",
                    (long long)id->ledger, (long long)id->entry, (long long)last->position.ledger,
                    (long long)last->position.entry);
    *last = (struct letter_copy){origin, {id->ledger, id->entry, true}};
}

// A fault may hold a message up on its way.
bool queue_may_have_timed_out(const struct queue_consumer *self) {
    if (!uses(ACK_TIMEOUT) || self->place.audience != SHARED) return false;
    return now_ns() + MILLISECONDS(2 * TRAVEL_MS) >
               self->filled_ns + MILLISECONDS(ACK_TIMEOUT_MS) ||
           oracle_calm_ns(self->place.region) > self->filled_ns;
}

// A due time is stored as a date. The next owner of the topic compares it with its own clock.
static uint64_t retry_tolerance_ms(unsigned region, uint64_t rejected_ns) {
    bool has_moved = region_moved_bundle(region, rejected_ns - MILLISECONDS(MOVE_MS), now_ns());
    return ROUNDING_MS + (has_moved ? CLOCK_SKEW_MS : 0);
}

static void retry_check(const struct queue_consumer *self, const struct message *message,
                        const struct attempt *last, uint32_t count) {
    struct audience_place place = self->place;
    // The other consumer may still have a copy from before a reconnect.
    if (is_sorted(place) && last->is_of_second != self->is_second && self->began_ns < last->at_ns &&
        self->filled_ns < last->at_ns)
        return;
    if (count < last->count)
        rule_broken("redelivery counts never fall", "%s got %s with the count %u after %u",
                    audience_text(place), message_text(message), count, last->count);
    if (!last->is_rejected || !is_steady_since(place, last->at_ns)) return;
    uint64_t waited_ms = (now_ns() - last->at_ns) / RT_NS_PER_MS;
    run.verdict->reached[REACHED_RETRY]++;
    // Retries may have timed out unseen in the queue of the other consumer.
    uint64_t timeouts = uses(ACK_TIMEOUT) && is_sorted(place) ? waited_ms / ACK_TIMEOUT_MS : 0;
    if (count == last->count || count > last->count + 1 + timeouts)
        rule_broken("each failure counts once", "%s got %s with the count %u after %u",
                    audience_text(place), message_text(message), count, last->count);
    uint64_t delay_ms = last->count ? LATER_RETRY_MS : FIRST_RETRY_MS;
    if (waited_ms + retry_tolerance_ms(place.region, last->at_ns) < delay_ms)
        rule_broken("nothing is retried early", "%s got %s with the count %u after %llu ms",
                    audience_text(place), message_text(message), count,
                    (unsigned long long)waited_ms);
}

static enum reaction attempt_make(const struct queue_consumer *self, struct message *message,
                                  const struct client_message *delivered, bool is_in_txn) {
    struct presence *presence = &message->in[self->place.region];
    struct fate *fate = &presence->fates[SHARED];
    const struct client_id *id = &delivered->id;
    const struct subscription_changes *changes = subscription_changes_of(self->place);
    // Switching retries off forgets the counts.
    bool is_counted = message->queued_ns >= changes->retried_ns;
    if (changes->has_no_retries) return ACKNOWLEDGES;
    if (is_counted && delivered->redelivery_count > RETRIES_MAX)
        rule_broken("retries have a limit", "%s got %s with the count %u",
                    audience_text(self->place), message_text(message), delivered->redelivery_count);
    if (is_counted && position_is_at(fate->attempt.position, id) && !fate->is_excused &&
        !oracle_is_lenient(message, self->place))
        retry_check(self, message, &fate->attempt, delivered->redelivery_count);
    enum reaction reaction = is_in_txn                                       ? ACKNOWLEDGES
                             : message->traits.kills                         ? CRASHES
                             : presence->failures < message->traits.failures ? REJECTS
                                                                             : ACKNOWLEDGES;
    presence->failures += is_in_txn || reaction != ACKNOWLEDGES;
    fate->attempt = (struct attempt){.position = {id->ledger, id->entry, true},
                                     .at_ns = now_ns(),
                                     .count = delivered->redelivery_count,
                                     .is_rejected = reaction == REJECTS,
                                     .is_of_second = self->is_second};
    return reaction;
}

// A message that kills its consumer is not held against its neighbours in the partition. A consumer
// of several partitions may have a suspect of each when it dies.
static unsigned failures_possible(const struct message *message, struct audience_place place) {
    const struct losses *own = &losses[place.region][place.topic];
    if (!is_retried(place)) return 0;
    if (oracle_calm_ns(place.region) > message->queued_ns) return FAILS_ALWAYS;
    uint64_t timeouts =
        uses(ACK_TIMEOUT) ? (now_ns() - message->sent_ns) / MILLISECONDS(ACK_TIMEOUT_MS) : 0;
    return message->in[place.region].failures + own->kills + (unsigned)timeouts +
           (run.partitions[place.topic] ? own->crashes : 0);
}

void queue_dead_letter_check(struct audience_place place, const struct client_message *delivered) {
    struct message *message = oracle_identify(place, delivered->data);
    trace("%s gets message %d", audience_text(place), (int)(message - messages));
    place.audience = SHARED;
    bool is_expired = keeps_expired(place) && queue_may_have_expired(message);
    if (message->txn && (message->txn->state == TXN_OPEN || message->txn->state == TXN_ABORTED))
        rule_broken("only what was committed arrives", "%s is a dead letter",
                    message_text(message));
    if (!queue_may_be_given_up(message, place))
        rule_broken("dead letters have a reason", "%s has given up %s after %u failures at most",
                    audience_text(place), message_text(message), failures_possible(message, place));
    letter_check_once(message, place, delivered, false);
    message->in[place.region].is_dead_letter = true;
    message->in[place.region].has_come_back |= queue_is_sent_back(delivered);
    if (!is_expired && uses(ACK_TIMEOUT) && !message->in[place.region].failures)
        run.verdict->reached[REACHED_TIMED_OUT]++;
    run.verdict->reached[is_expired              ? REACHED_EXPIRED_LETTER
                         : message->traits.kills ? REACHED_KILLER
                                                 : REACHED_DEAD_LETTER]++;
}

// EACH DELIVERY

static bool continues_batch(const struct client_id *id, const struct client_id *previous) {
    return id->ledger == previous->ledger && id->entry == previous->entry &&
           id->batch_index > previous->batch_index;
}

// Returns the earliest time at which the broker can have sent the message. A queue for one message
// gives the next permit when the application takes that message. A batch that was stored whole is
// sent at once, so all its messages have the time of the first.
static uint64_t delivery_record(struct queue_consumer *self, const struct client_id *id) {
    struct last_delivery *last = &self->last[id->partition < 0 ? 0 : id->partition];
    if (!is_prioritized(self->place) || !last->taken_ns)
        last->permitted_ns = self->began_ns;
    else if (!continues_batch(id, &last->id))
        last->permitted_ns = last->taken_ns;
    last->id = *id;
    last->taken_ns = now_ns();
    return last->permitted_ns;
}

enum reaction queue_delivery_check(struct queue_consumer *self,
                                   const struct client_message *delivered, bool is_in_txn) {
    if (!uses(QUEUES)) return ACKNOWLEDGES;
    struct message *message = oracle_identify(self->place, delivered->data);
    const struct filter filter = filter_of(self->place, self->is_second);
    uint64_t permitted_ns = delivery_record(self, &delivered->id);
    // A consumer may have been sent the message before the filter was changed.
    if (!passes(filter, message) &&
        self->filled_ns >= subscription_changes_of(self->place)->filtered_ns)
        rule_broken("filters let nothing else pass", "%s got %s in spite of %s",
                    audience_text(self->place), message_text(message), filter.value);
    run.verdict->reached[REACHED_FILTER] += filter.key != NULL;
    run.verdict->reached[REACHED_SELECTOR] += is_selector(filter);
    if (queue_is_sent_back(delivered))
        letter_check_once(message, self->place, delivered, true);
    else
        expiry_check(self, message, permitted_ns);
    priority_check(self, message, delivered->id.partition, permitted_ns);
    return is_retried(self->place) ? attempt_make(self, message, delivered, is_in_txn)
                                   : ACKNOWLEDGES;
}
