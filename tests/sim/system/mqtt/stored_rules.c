// What the data topic must have, what it must not have, and in which order.
#include "broker/service/handles/writer.h"
#include "tests/sim/system/mqtt/rules.h"

enum { NOTICED_MS = 500 };  // until the end of a connection is stored, if nothing is disturbed

static bool is_will(const struct publication *p) {
    return p->visit && p->visit->will == p;
}

// WILLS

static bool will_is_due(const struct visit *visit) {
    if (!visit->session || visit->left_ns == NEVER || visit->ending == DEVICE_DISCONNECTS)
        return false;
    if (!visit->will_delay_s || !visit->next) return true;
    if (visit->next->session && visit->next->session != visit->session) return true;
    uint64_t due_ns = visit->closed_ns + SECONDS(visit->will_delay_s) + MILLISECONDS(NOTICED_MS);
    return visit->next->asked_ns > due_ns && region_was_calm(EAST, visit->left_ns, due_ns);
}

// DISCONNECT has no answer, so a fault or the next CONNECT may come first.
static const char *will_find_cancellation(const struct visit *visit) {
    const struct visit *next = visit->next;
    if (!visit->session) return NULL;
    if (visit->left_ns == NEVER) return "its connection is open";
    uint64_t noticed_ns = visit->left_ns + MILLISECONDS(NOTICED_MS);
    if (!region_was_calm(EAST, visit->left_ns, noticed_ns)) return NULL;
    if (visit->ending == DEVICE_DISCONNECTS && (!next || next->asked_ns > noticed_ns))
        return "its device has sent DISCONNECT";
    if (next && next->session == visit->session &&
        next->accepted_ns + MILLISECONDS(SKEW_MS) < visit->left_ns + SECONDS(visit->will_delay_s))
        return "its session was resumed within the delay";
    return NULL;
}

static void will_check(const struct publication *will) {
    const char *cancellation = will_find_cancellation(will->visit);
    if (will->copies > 1) rule_broken("a will is published once", "%s", publication_text(will));
    if (cancellation && will->copies)
        rule_broken("only a will that is due is published", "%s: %s", publication_text(will),
                    cancellation);
    if (cancellation && will->visit->left_ns != NEVER) mqtt_reach(MQTT_WILL_CANCELLED);
    if (will->copies) mqtt_reach(will->visit->will_delay_s ? MQTT_WILL_DELAYED : MQTT_WILL);
}

// ORDER

static uint32_t partition_before_growth(const struct publication *p) {
    return broker_key_hash_java(rt_bytes_of(p->message.topic)) % PARTITIONS_AT_FIRST;
}

// Messages of two MQTT topics that set out for different partitions have no order (MQTT 5, 4.6). If
// the rules change or the topic grows, and a fault makes the first one start again, it may get into
// the partition that already has the second.
static bool may_have_joined(const struct publication *a, const struct publication *b) {
    bool was_mapped = uses(MQTT_RULES) && strcmp(a->message.topic, MAPPED_NAME) == 0;
    bool has_moved = history.has_grown && (uint32_t)a->partition != partition_before_growth(a) &&
                     (uint32_t)b->partition == partition_before_growth(b);
    return (was_mapped || has_moved) && strcmp(a->message.topic, b->message.topic) != 0 &&
           !region_was_calm(EAST, a->sent_ns, a->confirmed_ns);
}

static bool must_precede(const struct publication *a, const struct publication *b) {
    if (!a->visit || !b->visit || !a->visit->session || !b->visit->session) return false;
    if (strcmp(a->visit->client, b->visit->client) != 0) return false;
    if (is_will(a)) return a->visit < b->visit;
    if (is_will(b)) return a->visit == b->visit && a->confirmed_ns <= a->visit->left_ns;
    // The next owner of a shard has the messages of QoS 2 in its log, and gets the others again
    // later. The standard orders only messages of one QoS.
    if (a->message.qos < b->message.qos && !shards_have_stayed(a->sent_ns, a->confirmed_ns))
        return false;
    if (may_have_joined(a, b)) return false;
    return a < b && a->visit->session == b->visit->session && a->message.qos;
}

static void order_check(const struct publication *p) {
    EACH_OF (publications, other) {
        if (!other->copies || other->partition != p->partition || other->ordinal >= p->ordinal)
            continue;
        if (must_precede(p, other))
            rule_broken(is_will(p) ? "a will precedes its successor's messages"
                                   : "a device's messages are stored in order",
                        "%s is behind %s", publication_text(p), publication_text(other));
    }
}

void stored_check(void) {
    EACH_OF (publications, p) {
        if (is_will(p)) will_check(p);
        if (!p->copies) continue;
        if (p->forbidden_by) rule_broken(p->forbidden_by, "%s", publication_text(p));
        if (p->visit && p->copies > 1 && p->message.qos != 1)
            rule_broken("QoS 0 and 2 are stored once", "%s", publication_text(p));
        order_check(p);
    }
}

// LACKS

// QoS 0 counts as confirmed if its connection has lasted for a while, and nothing was disturbed.
static bool must_be_stored(const struct publication *p) {
    if (p->confirmed_ns != NEVER) return true;
    uint64_t until_ns = p->sent_ns + MILLISECONDS(NOTICED_MS);
    return p->visit && !p->message.qos && p->visit->left_ns > until_ns &&
           shards_have_stayed(p->sent_ns, until_ns);
}

void stored_find_lack(struct lack *lack) {
    int missing_deletions = 0;
    EACH_OF (log, stored) missing_deletions -= !stored->publication;
    EACH_OF (publications, p) {
        if (p->copies) continue;
        if (is_will(p)) {
            if (will_is_due(p->visit))
                lack_note(lack, "a will that is due is published", "%s", publication_text(p));
        } else if (must_be_stored(p) && (p->message.text[0] || ++missing_deletions > 0)) {
            lack_note(lack, "an acknowledged publish is stored", "%s", publication_text(p));
        }
    }
}
