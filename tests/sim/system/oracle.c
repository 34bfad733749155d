#include "tests/sim/system/oracle.h"

#include <stdlib.h>
#include <string.h>

#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/queues.h"
#include "tests/sim/system/standby/pair.h"

enum {
    RECEIPT_TIMEOUT_S = 15,
    ACK_TRAVEL_MS = 200,  // until a broker has an acknowledgement
    PUSH_SETTLES_S = 5,
    PARTITIONS_NOTICED_S = 61,
    CALL_SETTLES_S = 5,  // after which an admin call without an answer takes effect no more
    CLOCK_SKEW_MS = 100
};

struct message messages[MESSAGES_MAX];
unsigned message_count;

static struct region_facts {
    uint64_t calm_ns, faultless_ns;  // the end of the last disturbance, and of the last fault
    bool is_broadcast[TOPICS];
    struct limits limits;
    uint64_t unsettled_ns[TOPICS][AUDIENCES];  // a seek or skip may take effect until then
    uint64_t backup_ns;
    struct presence backup[MESSAGES_MAX];
} facts[REGIONS];

#define EACH_OTHER(r, region) \
    for (unsigned(r) = region_next(region); (r) != (region); (r) = region_next(r))
#define EACH_MESSAGE(m) for (struct message * (m) = messages; (m) < messages + message_count; (m)++)

const char *message_text(const struct message *message) {
    static char text[160];
    const struct position *at = &message->in[message->region].position;
    snprintf(text, sizeof(text), "message %d (%s, partition %d, %lld:%lld, sent at %llu ms%s)",
             (int)(message - messages), region_names[message->region], message->partition,
             (long long)at->ledger, (long long)at->entry,
             (unsigned long long)(message->sent_ns / RT_NS_PER_MS),
             message->is_half ? " as a half message"
             : message->txn   ? " in a transaction"
                              : "");
    return text;
}

static struct fate *fate_of(struct message *message, struct audience_place place) {
    return &message->in[place.region].fates[place.audience];
}

bool oracle_is_lenient(const struct message *message, struct audience_place place) {
    return message->queued_ns < facts[place.region].unsettled_ns[place.topic][place.audience];
}

static void outcome_await(struct audience_place place) {
    struct region_facts *region = &facts[place.region];
    region->unsettled_ns[place.topic][place.audience] =
        (region->calm_ns > now_ns() ? region->calm_ns : now_ns()) + SECONDS(CALL_SETTLES_S);
}

// WHAT IS OWED

// A time to live or a quota takes messages from subscriptions and from the replicator.
static void backlogs_excuse(struct message *message, unsigned region) {
    message->in[region].may_be_dropped = true;
    for (unsigned a = 0; a < AUDIENCES; a++)
        message->in[region].fates[a].is_excused |= !audience_rows[a].is_reader;
    EACH_OTHER(r, region) message->in[r].is_excused |= message->region == region;
}

void oracle_limits_apply(void) {
    for (unsigned r = 0; r < run.regions; r++) {
        uint64_t ttl_ns = SECONDS(facts[r].limits.ttl_s);
        if (!ttl_ns) continue;
        EACH_MESSAGE(m) {
            if (now_ns() - m->queued_ns + MILLISECONDS(CLOCK_SKEW_MS + pair_deadline_shift_ms()) >=
                ttl_ns)
                backlogs_excuse(m, r);
        }
    }
}

void oracle_eviction(unsigned region, struct rt_bytes topic, struct position last) {
    if (!facts[region].limits.evicts) return;
    EACH_MESSAGE(m) {
        if (eviction_may_take(m, region, topic, last)) backlogs_excuse(m, region);
    }
}

bool oracle_must_have(const struct message *message, unsigned region) {
    if (message->txn && message->txn->state != TXN_COMMITTED) return false;
    return message->state == CONFIRMED && !message->in[region].is_excused;
}

// Without retention, only the subscriptions keep a message for fetchers.
static bool may_be_trimmed(const struct message *message, unsigned region) {
    const struct fate *keeper = &message->in[region].fates[ORDERED];
    const struct audience_place place = {region, message->topic, ORDERED};
    return !uses(RETENTION) &&
           (keeper->has_come || keeper->is_excused || queue_excuses(message, place));
}

// A broadcast notices added partitions only within a minute.
static bool is_broadcast(const struct message *message, unsigned region) {
    bool has_grown = run.partitions[message->topic] > PARTITIONS_AT_FIRST;
    bool is_early = message->queued_ns < run.grown_ns + SECONDS(PARTITIONS_NOTICED_S);
    if (has_grown && is_early && (uint32_t)message->partition >= PARTITIONS_AT_FIRST) return false;
    return message->region == region && facts[region].is_broadcast[message->topic];
}

// A replicated subscription is one: it may have got the message, or passed it, in any region.
static bool is_owed(const struct message *message, struct audience_place place, bool has_to_ack) {
    if (message->topic != place.topic || oracle_is_lenient(message, place)) return false;
    if (audience_rows[place.audience].is_compacted && message->is_replaced) return false;
    if (audience_rows[place.audience].is_kafka && record_may_be_removed(message, place))
        return false;
    if (audience_rows[place.audience].fetches && !record_is_retained(message, place) &&
        may_be_trimmed(message, place.region))
        return false;
    // Kafka's compaction and DeleteRecords spare only durable subscriptions. A broadcast has none.
    if (place.audience == LISTENING && record_may_be_compacted(message)) return false;
    bool is_fetcher =
        audience_rows[place.audience].fetches && !audience_rows[place.audience].is_kafka;
    if ((is_fetcher || place.audience == LISTENING) && message->in[place.region].may_be_purged)
        return false;
    if (place.audience == LISTENING && !is_broadcast(message, place.region)) return false;
    for (unsigned r = 0; r < run.regions; r++) {
        const struct fate *fate = &message->in[r].fates[place.audience];
        if (r != place.region && place.audience != ROAMING) continue;
        if (!oracle_must_have(message, r) || fate->is_excused) return false;
        if (has_to_ack ? fate->is_done : fate->has_come) return false;
    }
    return !queue_excuses(message, place);
}

bool oracle_is_awaited(const struct message *message, struct audience_place place) {
    return is_owed(message, place, false);
}

const struct message *oracle_find_owed(struct audience_place place) {
    oracle_limits_apply();
    EACH_MESSAGE(m) {
        if (is_owed(m, place, true)) return m;
    }
    return NULL;
}

// PUBLISHING

struct message *oracle_add(const struct message *message) {
    if (message_count == MESSAGES_MAX) return NULL;
    EACH_MESSAGE(m) {
        m->is_replaced |= m->producer == message->producer && m->key == message->key;
    }
    struct message *added = &messages[message_count++];
    *added = *message;
    added->queued_ns = now_ns();
    for (unsigned r = 0; r < REGIONS; r++) added->in[r].schema_version = -1;
    return added;
}

struct rt_bytes oracle_payload(const struct message *message, char text[PAYLOAD_MAX]) {
    unsigned number = (unsigned)(message - messages);
    unsigned at = (unsigned)snprintf(text, PAYLOAD_MAX, "%u:", number);
    // A large message must still need chunks after its compression.
    const bool is_noise = has_trait(COMPRESSION) && message->size > CHUNK_SIZE;
    struct rt_random random;
    rt_random_seed(&random, number);
    for (; at < message->size; at++)
        text[at] = (char)('a' + (is_noise ? rt_random_below(&random, 26) : (number + at * 7) % 26));
    return RT_BYTES(text, at);
}

bool oracle_is_excused_since(unsigned region, uint64_t time_ns) {
    return facts[region].limits.refuses || facts[region].calm_ns > time_ns;
}

static void receipt_check_time(const struct message *message) {
    uint64_t limit_ns = SECONDS(RECEIPT_TIMEOUT_S);
    if (message->txn || now_ns() - message->queued_ns < limit_ns) return;
    if (oracle_is_excused_since(message->region, now_ns() - limit_ns)) return;
    rule_broken("producers wait only for their region", "%s has no receipt at %llu ms",
                message_text(message), (unsigned long long)(now_ns() / RT_NS_PER_MS));
}

// A promotion closes all ledgers, and the ids of new ones jump.
static void receipt_check_ledger(struct message *message, const struct client_id *id) {
    message->receipt = (struct position){id->ledger, id->entry, id->ledger >= 0};
    message->promotions = run.verdict->standby_reached[PAIR_PROMOTED];
    EACH_MESSAGE(m) {
        if (m->receipt.is_known && m->receipt.ledger == id->ledger &&
            m->promotions != message->promotions)
            rule_broken("a position names one message",
                        "ledger %lld has message %d, and after a promotion %s",
                        (long long)id->ledger, (int)(m - messages), message_text(message));
    }
}

void oracle_receipt(struct message *message, client_result result, const struct client_id *id) {
    trace("receipt of message %d: %s", (int)(message - messages), client_result_name(result));
    receipt_check_time(message);
    message->state = result ? UNKNOWN : CONFIRMED;
    if (result && !message->txn && !oracle_is_excused_since(message->region, message->queued_ns))
        rule_broken("nothing is refused without a reason", "%s: %s", message_text(message),
                    client_result_name(result));
    if (result) return;
    run.verdict->confirmed[message->protocol]++;
    if (has_trait(STANDBY)) receipt_check_ledger(message, id);
    struct position *position = &message->in[message->region].position;
    message->confirmed_ns = now_ns();
    message->partition = id->partition;
    // The receipt of a batch that was split names only the first of its entries.
    bool is_split = uses(SPLIT) && id->batch_index >= 0;
    if (id->ledger >= 0 && !position->is_known && !is_split)
        *position = (struct position){id->ledger, id->entry, true};
}

// No client is told when or where the message is stored in its topic.
void oracle_half_receipt(struct message *message, client_result result) {
    trace("receipt of message %d: %s", (int)(message - messages), client_result_name(result));
    if (result && !oracle_is_excused_since(message->region, message->queued_ns))
        rule_broken("nothing is refused without a reason", "%s: %s", message_text(message),
                    client_result_name(result));
    message->state = result ? UNKNOWN : CONFIRMED;
    message->confirmed_ns = UINT64_MAX;
}

static void push_confirm(struct message *message) {
    if (message->state != CONFIRMED) message->confirmed_ns = now_ns();
    message->state = CONFIRMED;
}

// Called before each change of the facts that it uses.
static void pushes_settle(void) {
    EACH_MESSAGE(m) {
        const struct region_facts *region = &facts[m->region];
        if (!m->is_pushed || !m->sent_ns || m->is_settled ||
            now_ns() < m->sent_ns + SECONDS(PUSH_SETTLES_S))
            continue;
        m->is_settled = true;
        m->was_undisturbed = !oracle_is_excused_since(m->region, m->queued_ns);
        bool may_be_dropped = region->limits.refuses || region->faultless_ns > m->queued_ns;
        if (!may_be_dropped) push_confirm(m);
        if (m->state != CONFIRMED) m->state = UNKNOWN;
    }
}

void oracle_check_producers(void) {
    pushes_settle();
    EACH_MESSAGE(m) {
        if (m->state == QUEUED || m->state == SENT) receipt_check_time(m);
    }
}

bool oracle_has_unanswered(void) {
    EACH_MESSAGE(m) {
        if (!m->txn && (m->state == QUEUED || m->state == SENT)) return true;
    }
    return false;
}

// DELIVERIES

struct message *oracle_identify(struct audience_place place, struct rt_bytes data) {
    char text[PAYLOAD_MAX] = {0};
    if (data.size) memcpy(text, data.data, data.size < 8 ? data.size : 8);
    unsigned long number = strtoul(text, NULL, 10);
    struct message *message = number < message_count ? &messages[number] : NULL;
    if (!message || message->topic != place.topic || !message->sent_ns ||
        !rt_bytes_equal(oracle_payload(message, text), data))
        rule_broken("only what was sent arrives", "%s got %zu bytes: %.20s", audience_text(place),
                    data.size, text);
    return message;
}

bool position_is_at(struct position position, const struct client_id *id) {
    return position.is_known && position.ledger == id->ledger && position.entry == id->entry;
}

static void delivery_check_time(const struct message *message, struct audience_place place) {
    const struct transaction *txn = message->txn;
    if (txn && (txn->state == TXN_OPEN || txn->state == TXN_ABORTED))
        rule_broken("only what was committed arrives", "%s got %s", audience_text(place),
                    message_text(message));
    if (txn && message->is_idempotent) oracle_txn_shows(txn);
    uint64_t due_ns = message->sent_ns + MILLISECONDS(message->delay_ms);
    if (audience_rows[place.audience].is_shared &&
        now_ns() + MILLISECONDS(CLOCK_SKEW_MS + pair_deadline_shift_ms()) < due_ns)
        rule_broken("nothing arrives early", "%s got %s", audience_text(place),
                    message_text(message));
}

static void delivery_check_order(const struct message *message, struct audience_place place,
                                 int32_t partition) {
    const struct audience_row *row = &audience_rows[place.audience];
    bool follows_kafka = row->is_kafka || place.audience == LISTENING;
    bool is_compacted = row->is_compacted || (follows_kafka && uses(KAFKA_COMPACTS));
    if (row->is_shared) return;
    // If only the last chunks of a message were stored twice, a compaction keeps both copies.
    if (is_compacted && uses(CHUNKS) && !uses(DEDUPLICATION)) return;
    oracle_limits_apply();
    for (const struct message *m = messages; m < message; m++) {
        if (m->producer != message->producer || m->partition != partition) continue;
        // Both may have been sent again, and a compaction may have reached only the second
        // copy of the earlier one.
        if (is_compacted && !oracle_is_stored_once(m, place.region) &&
            m->confirmed_ns > message->sent_ns)
            continue;
        if (is_owed(m, place, false))
            rule_broken("no message is passed over", "%s got message %d without %s",
                        audience_text(place), (int)(message - messages), message_text(m));
    }
}

// Without deduplication, an unload or a fault may store a pushed message twice.
static bool is_pushed_once(const struct message *message, unsigned region) {
    if (!message->is_pushed || message->region != region || message->in[region].may_be_twice)
        return false;
    return message->is_settled ? message->was_undisturbed
                               : !oracle_is_excused_since(region, message->queued_ns);
}

bool oracle_is_stored_once(const struct message *message, unsigned region) {
    if (message->in[region].may_be_twice) return false;
    return uses(DEDUPLICATION) || is_pushed_once(message, region) ||
           ((message->is_idempotent || message->is_half) && message->region == region);
}

// Earlier messages of the PUSH socket may not count as confirmed yet, so their positions decide.
static void push_check_order(const struct message *message, unsigned region) {
    const struct position *own = &message->in[region].position;
    if (!is_pushed_once(message, region)) return;
    EACH_MESSAGE(m) {
        const struct position *other = &m->in[region].position;
        if (m->producer != message->producer || m->partition != message->partition ||
            !other->is_known || !is_pushed_once(m, region))
            continue;
        int64_t order =
            own->ledger == other->ledger ? own->entry - other->entry : own->ledger - other->ledger;
        if (m < message ? order < 0 : order > 0)
            rule_broken("pushed messages keep their order", "message %d and %s are swapped",
                        (int)(m - messages), message_text(message));
    }
}

static void delivery_check_count(struct message *message, struct audience_place place,
                                 const struct client_message *delivered) {
    const struct client_id *id = &delivered->id;
    struct presence *presence = &message->in[place.region];
    const struct fate *fate = fate_of(message, place);
    bool is_stored = fate->txn || now_ns() > fate->done_ns + MILLISECONDS(ACK_TRAVEL_MS);
    is_stored &= !ack_has_met_move(fate, place, MILLISECONDS(ACK_TRAVEL_MS));
    if (position_is_at(fate->stored, id) && is_stored && !oracle_is_lenient(message, place))
        rule_broken("acknowledgements last", "%s got %s again, which it had left at %llu ms",
                    audience_text(place), message_text(message),
                    (unsigned long long)(fate->done_ns / RT_NS_PER_MS));
    if (queue_is_sent_back(delivered)) {
        if (place.audience != SHARED)
            rule_broken("letters go back to their subscription", "%s got %s", audience_text(place),
                        message_text(message));
        presence->has_come_back = true;
        return;
    }
    if (!presence->position.is_known)
        presence->position = (struct position){id->ledger, id->entry, true};
    if (oracle_is_stored_once(message, place.region) && !position_is_at(presence->position, id))
        rule_broken("a message is stored once", "%s got %s at %lld:%lld, and before at %lld:%lld",
                    audience_text(place), message_text(message), (long long)id->ledger,
                    (long long)id->entry, (long long)presence->position.ledger,
                    (long long)presence->position.entry);
}

void oracle_delivery(struct audience_place place, const struct client_message *delivered,
                     const struct transaction *txn) {
    struct message *message = oracle_identify(place, delivered->data);
    const struct client_id *id = &delivered->id;
    struct fate *fate = fate_of(message, place);
    trace("%s gets message %d at %lld:%lld:%d", audience_text(place), (int)(message - messages),
          (long long)id->ledger, (long long)id->entry, id->batch_index);
    run.verdict->deliveries++;
    bool is_of_nng = place.audience == LEASING || place.audience == LISTENING;
    run.verdict->passed[message->protocol][is_of_nng ? BY_NNG : BY_PULSAR]++;
    run.verdict->kafka_reached[KAFKA_TO_PULSAR] += message->is_idempotent;
    run.verdict->reached[REACHED_HALF] += message->is_half;
    if (!queue_filter_may_pass(message, place))
        rule_broken("filters let nothing else pass", "%s got %s", audience_text(place),
                    message_text(message));
    if (message->is_pushed) {
        push_confirm(message);
        message->partition = id->partition;
    }
    delivery_check_time(message, place);
    delivery_check_order(message, place, id->partition);
    delivery_check_count(message, place, delivered);
    push_check_order(message, place.region);
    struct rt_bytes version = delivered->schema_version;
    if (version.size) message->in[place.region].schema_version = version.data[version.size - 1];
    fate->has_come = true;
    fate->was_held = false;
    fate->is_done |= !txn;
    fate->txn = txn;
    fate->done_ns = now_ns();
    bool is_safe = !txn && now_ns() >= facts[place.region].calm_ns;
    fate->stored = (struct position){id->ledger, id->entry, is_safe};
}

void oracle_acked_up_to(struct audience_place place, const struct client_id *id) {
    EACH_MESSAGE(m) {
        struct fate *fate = fate_of(m, place);
        const struct position at = m->in[place.region].position;
        if (m->topic != place.topic || !fate->has_come || !at.is_known) continue;
        if (m->state == CONFIRMED && m->partition >= 0 && m->partition != id->partition) continue;
        if (at.ledger == id->ledger ? at.entry <= id->entry : at.ledger < id->ledger)
            fate->is_excused |= !fate->is_done;
    }
}

void oracle_failed_delivery(struct audience_place place, const struct client_message *delivered) {
    struct fate *fate = fate_of(oracle_identify(place, delivered->data), place);
    bool was_done = fate->is_done;
    oracle_delivery(place, delivered, NULL);
    fate->is_done = was_done;
    fate->stored.is_known = false;
}

void oracle_timed_out(struct audience_place place, const struct client_message *delivered) {
    struct fate *fate = fate_of(oracle_identify(place, delivered->data), place);
    fate->stored.is_known = fate->attempt.position.is_known = false;
}

void oracle_leased_delivery(struct audience_place place, const struct client_message *delivered,
                            bool is_confirmed) {
    struct fate *fate = fate_of(oracle_identify(place, delivered->data), place);
    oracle_delivery(place, delivered, NULL);
    fate->stored.is_known = is_confirmed;
}

void oracle_unacked_delivery(struct audience_place place, const struct client_message *delivered) {
    oracle_leased_delivery(place, delivered, false);
}

void oracle_record_delivery(struct audience_place place, struct message *message, unsigned index) {
    int32_t partition = run.partitions[place.topic] ? (int32_t)index : -1;
    struct fate *fate = fate_of(message, place);
    run.verdict->deliveries++;
    run.verdict->kafka_reached[message->is_idempotent ? KAFKA_TO_KAFKA : KAFKA_FROM_PULSAR]++;
    run.verdict->passed[message->protocol][BY_KAFKA]++;
    if (message->is_pushed) message->partition = partition;
    if (place.audience != KAFKA_READER) delivery_check_time(message, place);
    delivery_check_order(message, place, partition);
    fate->has_come = fate->is_done = true;
}

void oracle_guest_delivery(struct audience_place place, struct message *message) {
    struct fate *fate = fate_of(message, place);
    trace("%s gets message %d", audience_text(place), (int)(message - messages));
    run.verdict->passed[message->protocol][place.audience == MQTT_GUEST ? BY_MQTT : BY_AMQP]++;
    delivery_check_time(message, place);
    if (!run.partitions[place.topic]) delivery_check_order(message, place, -1);
    fate->has_come = fate->is_done = true;
}

void oracle_broadcast_begins(struct audience_place place, uint64_t dialed_ns, const char *refusal) {
    if (facts[place.region].faultless_ns > dialed_ns) return;
    if (refusal && !oracle_is_excused_since(place.region, dialed_ns))
        rule_broken("nothing is refused without a reason", "%s: %s", audience_text(place), refusal);
    facts[place.region].is_broadcast[place.topic] = !refusal;
    EACH_MESSAGE(m) fate_of(m, place)->is_excused |= m->topic == place.topic;
}

void oracle_broadcast_ends(struct audience_place place) {
    facts[place.region].is_broadcast[place.topic] = false;
}

void oracle_consumer_stopped(struct audience_place place) {
    EACH_MESSAGE(m) {
        struct fate *fate = fate_of(m, place);
        bool is_recent = fate->done_ns + MILLISECONDS(ACK_TRAVEL_MS) >= now_ns();
        if (m->topic == place.topic && !fate->txn && is_recent) fate->stored.is_known = false;
    }
}

// OPERATORS AND FAULTS

void oracle_disturb(unsigned region, uint64_t unstored_ns, uint64_t until_ns) {
    pushes_settle();
    if (until_ns > facts[region].calm_ns) facts[region].calm_ns = until_ns;
    for (unsigned i = 0; i < TOPICS * AUDIENCES; i++) {
        const struct audience_place place = {region, i % TOPICS, (enum audience)(i / TOPICS)};
        if (facts[region].unsettled_ns[place.topic][place.audience] > now_ns())
            outcome_await(place);
    }
    disturbance_note(region, until_ns, false);
    EACH_MESSAGE(m) {
        for (unsigned a = 0; a < AUDIENCES; a++) {
            struct fate *fate = &m->in[region].fates[a];
            if (a != LEASING && !fate->txn && fate->done_ns + unstored_ns >= now_ns())
                fate->stored.is_known = false;
        }
    }
}

void oracle_fault(unsigned region, uint64_t unstored_ns, uint64_t until_ns) {
    oracle_disturb(region, unstored_ns, until_ns);
    if (until_ns > facts[region].faultless_ns) facts[region].faultless_ns = until_ns;
    disturbance_note(region, until_ns, true);
    memset(facts[region].is_broadcast, 0, sizeof(facts[region].is_broadcast));
}

uint64_t oracle_calm_ns(unsigned region) {
    return facts[region].calm_ns;
}

void oracle_limit(unsigned region, struct limits limits) {
    oracle_limits_apply();
    pushes_settle();
    if (facts[region].limits.refuses) oracle_fault(region, 0, now_ns() + SECONDS(2));
    facts[region].limits = limits;
}

struct limits oracle_limits(unsigned region) {
    return facts[region].limits;
}

// Without retention, what was acknowledged or excused may be gone. A commit whose outcome is not
// known may still take effect. What a transaction holds comes after its abort, behind later
// messages.
void oracle_reset(struct audience_place place, bool is_confirmed) {
    if (!is_confirmed) outcome_await(place);
    EACH_MESSAGE(m) {
        struct fate *fate = fate_of(m, place);
        if (m->topic != place.topic) continue;
        m->in[place.region].may_die_twice |= place.audience == SHARED;
        bool may_be_gone = !uses(RETENTION) && (fate->is_done || fate->is_excused);
        may_be_gone |= m->in[place.region].may_be_purged && place.audience != KAFKA_MEMBER;
        bool is_held = fate->txn && fate->txn->state != TXN_COMMITTED;
        *fate =
            (struct fate){.is_excused = may_be_gone || (is_held && fate->txn->state == TXN_ASKED),
                          .has_come = is_held,
                          .txn = is_held ? fate->txn : NULL};
    }
}

void oracle_skip(struct audience_place place, uint64_t asked_ns, bool is_confirmed) {
    if (!is_confirmed) outcome_await(place);
    EACH_MESSAGE(m) {
        struct fate *fate = fate_of(m, place);
        if (m->topic != place.topic) continue;
        fate->is_excused = true;
        if (m->region != place.region || m->state != CONFIRMED || m->confirmed_ns > asked_ns ||
            fate->has_come)
            continue;
        fate->stored = m->in[place.region].position;
        fate->done_ns = 0;  // a confirmed skip is stored
    }
}

void oracle_sent_back(struct message *message, struct audience_place place) {
    struct presence *presence = &message->in[place.region];
    struct fate *fate = fate_of(message, place);
    run.verdict->reached[REACHED_SENT_BACK]++;
    if (presence->has_come_back) return;
    presence->is_dead_letter = fate->is_done = false;
    fate->has_come = true;
}

static void presence_forget(struct presence *presence) {
    *presence = (struct presence){
        .is_excused = true, .may_be_twice = true, .may_die_twice = true, .schema_version = -1};
}

void oracle_log_replaced(unsigned region, unsigned topic, bool drops_unsent) {
    EACH_MESSAGE(m) {
        if (m->topic != topic) continue;
        presence_forget(&m->in[region]);
        EACH_OTHER(r, region) {
            struct presence *other = &m->in[r];
            // The new topic does not know a move that is repeated, and replicates it again.
            other->may_be_twice |= m->is_half && m->region == region;
            if (m->region == region && drops_unsent && !other->position.is_known)
                other->is_excused = true;
        }
    }
}

void oracle_back_up(unsigned region) {
    oracle_limits_apply();
    facts[region].backup_ns = now_ns();
    EACH_MESSAGE(m) {
        struct presence *saved = &facts[region].backup[m - messages];
        *saved = m->in[region];
        bool is_there = saved->position.is_known || (m->is_idempotent && m->region == region);
        saved->is_excused |= !oracle_must_have(m, region) || !is_there;
    }
}

void oracle_backup_ends(unsigned region) {
    oracle_txns_back_up();
    EACH_MESSAGE(m) {  // No later reset takes an acknowledgement out of the backup.
        struct presence *saved = &facts[region].backup[m - messages], *now = &m->in[region];
        saved->is_dead_letter |= now->is_dead_letter;
        saved->failures = now->failures;
        for (unsigned a = 0; a <= ROAMING; a++) {
            saved->fates[a].is_excused |= now->fates[a].is_done;
            if (now->fates[a].txn) saved->fates[a].txn = now->fates[a].txn;  // it may hold it there
        }
    }
}

void oracle_cut(unsigned region, uint64_t time_ns) {
    oracle_back_up(region);
    facts[region].backup_ns = time_ns;
    EACH_MESSAGE(m) {
        facts[region].backup[m - messages].is_excused |=
            m->confirmed_ns >= time_ns || (m->txn && m->txn->committed_ns >= time_ns);
    }
}

// A message without a receipt is sent again, and the restored region owes it if it confirms it.
// Returns whether it is such a message.
static bool message_outlive(struct message *message, unsigned region) {
    if (!has_trait(SURVIVORS) || message->region != region) return false;
    if (message->txn && message->state == CONFIRMED) oracle_txn_cut(message->txn);
    if (message->state != QUEUED && message->state != SENT) return false;
    message->in[region].may_be_twice = true;
    message->in[region].position.is_known = false;
    return true;
}

// The restored region sends again what it had not sent at the time of its backup. The other one
// does not send again what it has sent since. What was acknowledged since need not come again,
// and what a transaction held comes after its end. Pulsar promises nothing about duplicates here:
// its deduplication goes by positions, which a restore uses again.
void oracle_restore(unsigned region) {
    oracle_limits_apply();
    EACH_MESSAGE(m) {
        struct presence *presence = &m->in[region];
        const struct presence *saved = &facts[region].backup[m - messages];
        bool is_saved = m->queued_ns < facts[region].backup_ns && !saved->is_excused;
        is_saved |= message_outlive(m, region);
        EACH_OTHER(r, region) {
            struct presence *other = &m->in[r];
            other->may_be_twice |= m->region == region;
            other->is_excused |= !is_saved && m->region == region && !other->position.is_known;
        }
        if (!is_saved) {
            presence_forget(presence);
            presence->may_be_dropped =
                m->queued_ns < facts[region].backup_ns && saved->may_be_dropped;
            continue;
        }
        presence->may_be_twice |= m->region != region;
        presence->is_dead_letter = saved->is_dead_letter;
        presence->may_die_twice = true;
        for (unsigned a = 0; a < AUDIENCES; a++) {
            struct fate *fate = &presence->fates[a];
            const struct fate *then = &saved->fates[a];
            bool is_done = then->is_done || fate->is_done;
            bool is_held = then->txn || then->was_held;
            *fate = (struct fate){.is_excused = fate->is_excused || then->is_excused || is_done,
                                  .has_come = is_held,
                                  .was_held = is_held};
        }
    }
}
