// What a session must get, and what it must not get. A stored message of QoS 1 or 2 is owed until
// it expires, the device unsubscribes or the session ends. No fault excuses it.
#include "proto/mqtt/names.h"
#include "tests/sim/system/mqtt/rules.h"

static bool topic_matches(const struct interest *interest, const char *topic) {
    return proto_mqtt_filter_matches(interest->filter, rt_bytes_of(topic));
}

static bool selects(const struct interest *interest, const struct publication *p) {
    if (interest->no_local && p->visit && strcmp(p->visit->client, interest->session->client) == 0)
        return false;
    return topic_matches(interest, p->message.topic);
}

static unsigned qos_of(const struct interest *interest, const struct publication *p) {
    return interest->qos < p->message.qos ? interest->qos : p->message.qos;
}

static bool may_have_expired(const struct publication *p, uint64_t time_ns) {
    return p->message.expiry_s &&
           time_ns + MILLISECONDS(SKEW_MS) >= p->sent_ns + SECONDS(p->message.expiry_s);
}

static bool is_owed(const struct interest *interest, const struct publication *p,
                    uint64_t time_ns) {
    return p->copies && interest->granted_ns < p->sent_ns && interest->withdrawn_ns > time_ns &&
           !may_have_expired(p, time_ns) && selects(interest, p);
}

// Devices do not ask for Retain As Published, so RETAIN marks the answers to SUBSCRIBE.
static bool is_live(const struct arrival *arrival) {
    return arrival->publication && !arrival->delivery.message.retain;
}

static size_t number_of(const struct publication *p) {
    return (size_t)(p - history.publications);
}

// The members of groups have no other subscriptions.
static bool is_member(const struct session *session) {
    EACH_OF (interests, interest) {
        if (interest->session == session) return interest->group.size > 0;
    }
    return false;
}

static _Noreturn void arrival_breaks(const struct arrival *arrival, const char *rule,
                                     const struct publication *missing) {
    rule_broken(rule, "%s gets %s with QoS %u and id %u at %llu ms%s%s", arrival->visit->client,
                publication_text(arrival->publication), arrival->delivery.message.qos,
                arrival->delivery.id, (unsigned long long)(arrival->time_ns / RT_NS_PER_MS),
                missing ? ", before " : "", missing ? publication_text(missing) : "");
}

// WHAT MUST NOT ARRIVE

// An open transaction hides the confirmed messages behind it from all subscribers, and so does a
// topic that is reading its transactions after a load. The end of an aborted one is not known.
static bool may_be_hidden(const struct publication *p, const struct interest *interest) {
    if (!uses(TRANSACTIONS)) return false;
    EACH_OF (publications, other) {
        if (!other->visit && other->sent_ns < p->confirmed_ns &&
            interest->asked_ns < other->confirmed_ns + SECONDS(1))
            return true;
    }
    return !shards_were_calm(p->sent_ns, interest->granted_ns);
}

static bool explains(const struct interest *interest, const struct arrival *arrival) {
    const struct publication *p = arrival->publication;
    if (interest->asked_ns > arrival->time_ns ||
        arrival->delivery.message.qos != qos_of(interest, p))
        return false;
    if (!is_live(arrival))
        return p->message.retain && !interest->group.size &&
               topic_matches(interest, p->message.topic);
    if (!selects(interest, p)) return false;
    if (interest->group.size) return true;  // The group may be older than its member.
    bool is_older = p->confirmed_ns < interest->asked_ns && p->copies == 1 && !p->is_remote &&
                    !may_be_hidden(p, interest);
    return !is_older && p->sent_ns < interest->removed_ns;
}

static void reason_check(const struct arrival *arrival) {
    const struct publication *p = arrival->publication;
    bool is_explained = false;
    EACH_OF (interests, interest) {
        if (interest->session != arrival->visit->session) continue;
        is_explained |= explains(interest, arrival);
        if (is_live(arrival) && is_owed(interest, p, arrival->time_ns) &&
            arrival->delivery.message.qos < qos_of(interest, p))
            arrival_breaks(arrival, "a delivery has the granted QoS", NULL);
    }
    if (!is_explained) arrival_breaks(arrival, "a delivery has a subscription", NULL);
}

static void expiry_check(const struct arrival *arrival) {
    const struct publication *p = arrival->publication;
    if (!p->message.expiry_s || p->copies > 1 || arrival->delivery.dup) return;
    mqtt_reach(MQTT_EXPIRING);
    if (arrival->visit->asked_ns >
        p->confirmed_ns + SECONDS(p->message.expiry_s) + MILLISECONDS(SKEW_MS))
        arrival_breaks(arrival, "no delivery begins after the expiry", NULL);
}

// QoS 0 is owed to a connection that has lasted since the publish, if nothing was disturbed.
static void order_check(const struct arrival *arrival, const struct interest *interest,
                        const uint8_t *counts) {
    const struct publication *p = arrival->publication;
    for (unsigned ordinal = 0; ordinal < p->ordinal; ordinal++) {
        const struct publication *older = history.log[ordinal].publication;
        if (!older || counts[number_of(older)] || older->partition != p->partition) continue;
        if (!is_owed(interest, older, arrival->time_ns)) continue;
        if (qos_of(interest, older))
            arrival_breaks(arrival, "a session passes over no message", older);
        if (arrival->visit->accepted_ns < older->sent_ns &&
            shards_have_stayed(older->sent_ns, arrival->time_ns))
            arrival_breaks(arrival, "QoS 0 lacks nothing without a fault", older);
    }
}

// MQTT 5, 4.6: whatever the partitions.
static void topic_order_check(const struct arrival *arrival, const uint8_t *counts) {
    const struct publication *p = arrival->publication;
    if (!p->visit || !p->visit->session || p->visit->will == p) return;
    EACH_OF (publications, later) {
        if (later > p && counts[number_of(later)] && later->visit && later->visit->will != later &&
            later->visit->session == p->visit->session && later->message.qos == p->message.qos &&
            strcmp(later->message.topic, p->message.topic) == 0 && p->confirmed_ns != NEVER)
            arrival_breaks(arrival, "a topic keeps its order", NULL);
    }
}

static void situations_count(const struct arrival *arrival) {
    const struct publication *p = arrival->publication;
    run.verdict->deliveries++;
    if (!is_live(arrival)) return mqtt_reach(MQTT_RETAINED);
    if (!p->visit) mqtt_reach(MQTT_FROM_PULSAR);
    if (arrival->delivery.message.qos == 2) mqtt_reach(MQTT_EXACTLY_ONCE);
    if (arrival->delivery.dup) mqtt_reach(MQTT_REPEATED);
    if (p->confirmed_ns < arrival->visit->asked_ns) mqtt_reach(MQTT_QUEUED);
}

// QoS 1 is repeated if its PUBACK was lost, but only with DUP.
static void session_check(const struct session *session) {
    uint8_t counts[PUBLICATIONS_MAX] = {0};
    bool shares = is_member(session);
    EACH_OF (arrivals, arrival) {
        const struct publication *p = arrival->publication;
        if (arrival->visit->session != session || !p) continue;
        situations_count(arrival);
        reason_check(arrival);
        expiry_check(arrival);
        if (shares || !is_live(arrival)) continue;
        if (counts[number_of(p)] && arrival->delivery.message.qos == 1 && arrival->delivery.dup)
            continue;
        if (++counts[number_of(p)] > p->copies)
            arrival_breaks(arrival, "a stored message is delivered once", NULL);
        if (p->copies == 1) topic_order_check(arrival, counts);
        EACH_OF (interests, interest) {
            if (interest->session == session) order_check(arrival, interest, counts);
        }
    }
}

// Another member gets a message only if the first has left, or after a disturbance or a move.
static void group_check(void) {
    static const struct arrival *last[PUBLICATIONS_MAX];
    EACH_OF (arrivals, arrival) {
        const struct publication *p = arrival->publication;
        if (!p || !is_member(arrival->visit->session)) continue;
        const struct arrival *before = last[number_of(p)];
        last[number_of(p)] = arrival;
        mqtt_reach(MQTT_SHARED);
        if (before && p->visit && p->copies == 1 && before->visit->left_ns > arrival->time_ns &&
            region_was_calm(EAST, before->time_ns, arrival->time_ns) &&
            !region_moved_bundle(EAST, before->time_ns, arrival->time_ns))
            arrival_breaks(arrival, "one member gets a shared message", NULL);
    }
}

void deliveries_check(void) {
    EACH_OF (sessions, session) session_check(session);
    group_check();
}

// WHAT MUST ARRIVE

static void interest_find_lack(const struct interest *interest, struct lack *lack) {
    bool has_arrived[PUBLICATIONS_MAX] = {false};
    EACH_OF (arrivals, arrival) {
        const struct session *session = arrival->visit->session;
        if (is_live(arrival) &&
            (interest->group.size ? is_member(session) : session == interest->session))
            has_arrived[number_of(arrival->publication)] = true;
    }
    EACH_OF (publications, p) {
        if (!has_arrived[number_of(p)] && p->message.qos && is_owed(interest, p, now_ns()))
            lack_note(lack,
                      interest->group.size ? "messages reach each group"
                                           : "messages reach each session",
                      "%s of %s lacks %s", interest->text, interest->session->client,
                      publication_text(p));
    }
}

// A session may have missed a change while it had no subscription, or one of QoS 0.
static bool may_have_missed(const struct arrival *last) {
    EACH_OF (interests, interest) {
        if (interest->session == last->visit->session &&
            topic_matches(interest, last->delivery.message.topic) &&
            (!interest->qos || interest->no_local || interest->withdrawn_ns != NEVER))
            return true;
    }
    return false;
}

// A device gets a repeated QoS 1 again, while it drops the repeated QoS 2 behind it.
static bool is_repetition(const struct arrival *arrival) {
    for (const struct arrival *first = history.arrivals; arrival->delivery.dup && first < arrival;
         first++) {
        if (first->visit->session == arrival->visit->session &&
            first->publication == arrival->publication &&
            first->delivery.id == arrival->delivery.id)
            return true;
    }
    return false;
}

// The last local value in front of one from the other region, or NULL. The newer of the two is
// retained (docs/geo-replication.md, "Last values").
static const struct publication *rival_of(const struct stored *stored) {
    const struct publication *rival = NULL;
    if (!stored->publication || !stored->publication->is_remote) return NULL;
    for (const struct stored *other = history.log; other < stored; other++) {
        const struct publication *p = other->publication;
        if (p && !p->is_remote && strcmp(other->topic, stored->topic) == 0) rival = p;
    }
    return rival;
}

static bool is_surely_newer(const struct publication *p, const struct publication *other) {
    return p->sent_ns > other->confirmed_ns + MILLISECONDS(SKEW_MS);
}

static bool fits_value(const struct arrival *last, const struct publication *value) {
    if ((last ? last->publication : NULL) == value) return true;
    return value ? may_have_expired(value, now_ns()) : may_have_missed(last);
}

static void value_find_lack(const struct interest *interest, const struct stored *stored,
                            struct lack *lack) {
    const struct publication *value = stored->publication, *rival = rival_of(stored);
    const struct arrival *last = NULL;
    EACH_OF (arrivals, arrival) {
        if (arrival->visit->session == interest->session &&
            strcmp(arrival->delivery.message.topic, stored->topic) == 0 && !is_repetition(arrival))
            last = arrival;
    }
    if (rival && !is_surely_newer(value, rival)) {
        if (fits_value(last, rival)) return;
        // Live messages come in the order of the log, also an older one.
        if (is_surely_newer(rival, value) && !(last && is_live(last))) value = rival;
    }
    if (fits_value(last, value)) return;
    lack_note(lack, "the last value is the retained one", "%s of %s ends with %s instead of %s",
              interest->text, interest->session->client,
              last ? publication_text(last->publication) : "nothing", publication_text(value));
}

// The auditor cannot tell the order of values in different partitions.
static bool has_moved(const struct stored *stored) {
    EACH_OF (log, other) {
        if (other->partition != stored->partition && strcmp(other->topic, stored->topic) == 0)
            return true;
    }
    return false;
}

static bool is_current_value(const struct stored *stored) {
    for (const struct stored *later = stored + 1; later < history.log + history.log_count; later++)
        if (strcmp(later->topic, stored->topic) == 0) return false;
    return is_state_topic(stored->topic) && !(history.has_grown && has_moved(stored));
}

static bool lasts(const struct interest *interest) {
    return interest->qos && interest->withdrawn_ns == NEVER && !interest->session->has_ended;
}

void deliveries_find_lack(struct lack *lack) {
    EACH_OF (arrivals, arrival) {
        if (arrival->publication && !arrival->publication->copies)
            lack_note(lack, "a delivered message is stored", "%s",
                      publication_text(arrival->publication));
    }
    EACH_OF (interests, interest) {
        if (!lack->rule && lasts(interest)) interest_find_lack(interest, lack);
    }
    EACH_OF (log, stored) {
        if (lack->rule || !is_current_value(stored)) continue;
        EACH_OF (interests, interest) {
            if (lasts(interest) && !interest->group.size && !interest->no_local &&
                topic_matches(interest, stored->topic))
                value_find_lack(interest, stored, lack);
        }
    }
}
