// What a standby namespace promises besides the rules of oracle.c. After a forced promotion those
// excuse each message that may belong to an unsent tail, and the rules here take their place.
#include "tests/sim/system/clients.h"
#include "tests/sim/system/halves.h"
#include "tests/sim/system/standby/standby.h"

enum { ACK_TRAVEL_S = 2 };

static struct {
    bool may_be_unsent;
    bool may_have_unsent_copy;   // besides the one that the promoted region has delivered
    bool may_be_lost;            // only the lost disks had the message
    bool is_unsent[2];           // TOPIC-unsent of that region has it
    bool is_late;                // it was published after the other region had been promoted
    bool is_deleted;             // with its topic, in both regions
    bool has_come;               // to a consumer of its topic
    bool is_contested;           // unsent when its region, still deposed, was promoted again
    struct origin sent_back[2];  // by that region: from its first call to the end of its last
} notes[MESSAGES_MAX];
static unsigned noted_count;
static bool has_doubted_sending_back;

static struct {
    bool is_deposed;  // it may still act as the active region, although the other one was promoted
    uint64_t deposed_ns;     // since when
    bool is_late;            // the other one takes none of its messages any more
    uint64_t passive_ns;     // since when it has certainly refused producers; 0: it may take them
    uint64_t reinstated_ns;  // when it last ceased to be deposed
    bool is_unproven;        // no switch has gone to it since it was deposed
    // Until then: the promoted region may have dead letters that this one has sent back.
    bool may_lack_letters[TOPICS];
} regions[2];

bool standby_is_passive_since(unsigned region, uint64_t time_ns) {
    return has_trait(STANDBY) && regions[region].passive_ns &&
           regions[region].passive_ns <= time_ns;
}

bool standby_was_deposed_since(unsigned region, uint64_t time_ns) {
    if (!has_trait(STANDBY)) return false;
    return regions[region].is_deposed || regions[region].reinstated_ns > time_ns;
}

bool standby_is_unproven(unsigned region) {
    return regions[region].is_unproven;
}

bool standby_may_lack_letters(struct audience_place place) {
    return regions[place.region].may_lack_letters[place.topic];
}

static uint64_t ack_due_ns(uint64_t done_ns) {
    return done_ns + SECONDS(ACK_TRAVEL_S) + round_trips_ns(1);
}

// Whether the promoted region must have the acknowledgements of this period.
static bool acks_have_travelled(unsigned deposed, uint64_t from_ns, uint64_t until_ns) {
    const uint64_t due_ns = ack_due_ns(until_ns);
    for (unsigned r = 0; r <= BETWEEN_REGIONS; r++) {
        if (!region_was_calm(r, from_ns, due_ns)) return false;
    }
    return due_ns < regions[deposed].deposed_ns && !copies_were_lost_since(!deposed, from_ns);
}

bool standby_had_promotion(void) {
    return standby_was_deposed_since(EAST, 0) || standby_was_deposed_since(WEST, 0);
}

bool standby_may_have_lost(const struct message *message) {
    return notes[message - messages].may_be_lost;
}

void standby_note_delivery(const struct message *message) {
    notes[message - messages].has_come = true;
}

// WHAT OPERATORS DO

static void unsent_allow(struct message *message) {
    notes[message - messages].may_be_unsent = true;
    for (unsigned r = 0; r < 2; r++) {
        message->in[r].is_excused = true;
        message->in[r].may_be_twice |= message->is_half;
    }
}

void standby_note_messages(void) {
    for (; noted_count < message_count; noted_count++) {
        struct message *message = &messages[noted_count];
        if (regions[message->region].is_deposed) unsent_allow(message);
        notes[noted_count].is_late = regions[message->region].is_late && !message->is_half;
        // A region that does not know of the promotion yet delivers it, too.
        for (unsigned r = 0; r < 2 && regions[!message->region].is_deposed; r++)
            message->in[r].may_be_twice |= message->is_half;
    }
}

// The promoted region may lack the letter that was sent back, which is then unsent. Or it may lack
// the acknowledgement of the dead letter, which can then be sent back again.
static void sending_back_doubt(struct message *message, unsigned region) {
    const struct origin *letter = &notes[message - messages].sent_back[region];
    notes[message - messages].may_have_unsent_copy = true;
    message->in[region].may_die_twice = has_doubted_sending_back = true;
    regions[region].may_lack_letters[message->topic] |=
        regions[region].is_deposed &&
        !acks_have_travelled(region, letter->sent_ns, letter->confirmed_ns);
}

// A dead letter that is sent back is a new message of its region, with the number of the old one.
// An incomplete call may go on for a while.
void standby_note_sending_back(struct audience_place place, uint64_t asked_ns, bool is_complete) {
    const unsigned region = place.region;
    uint64_t stored_ns = now_ns();
    if (standby_is_passive_since(region, asked_ns)) return;
    if (!is_complete && oracle_calm_ns(region) > stored_ns) stored_ns = oracle_calm_ns(region);
    for (struct message *m = messages; m < messages + message_count; m++) {
        struct origin *letter = &notes[m - messages].sent_back[region];
        if (m->topic != place.topic) continue;
        if (!m->in[region].is_dead_letter && !queue_may_be_given_up(m, place)) continue;
        *letter =
            (struct origin){region, letter->message ? letter->sent_ns : asked_ns, stored_ns, m};
        if (regions[region].is_deposed) sending_back_doubt(m, region);
    }
}

static void writers_check(unsigned region) {
    uint64_t since_ns = regions[region].passive_ns;
    for (const struct message *m = messages; since_ns && m < messages + message_count; m++) {
        if (m->region != region || m->queued_ns < since_ns) continue;
        if (m->state == CONFIRMED)
            rule_broken("a standby takes no message", "%s is confirmed", message_text(m));
        run.verdict->standby_reached[STANDBY_REFUSED]++;
    }
}

// A message that waits for its receipt may be stored once its region is active again.
void standby_note_attempt(unsigned to) {
    writers_check(to);
    copies_note_attempt(to);
    regions[to].passive_ns = 0;
    regions[to].is_late = false;
    for (unsigned i = 0; i < noted_count; i++)
        notes[i].is_late &= messages[i].region != to || messages[i].state == CONFIRMED;
}

// The promoted region's positions replace those of the deposed one.
void standby_doubt_acks(unsigned region) {
    for (struct message *m = messages; regions[region].is_deposed && m < messages + message_count;
         m++) {
        struct fate *fate = &m->in[region].fates[ROAMING];
        const uint64_t due_ns = ack_due_ns(fate->done_ns);
        fate->stored.is_known &=
            acks_have_travelled(region, fate->done_ns, fate->done_ns) ||
            copies_exist_in(!region, (struct origin){region, fate->done_ns, due_ns, m});
    }
}

// Without retention a refill brings only what the subscription that travels keeps.
void standby_excuse_consumed(struct presence *presence, const struct presence *former) {
    for (unsigned a = 0; a < AUDIENCES && has_trait(STANDBY); a++) {
        const struct fate *fate = &former->fates[a];
        presence->fates[a].is_excused |= fate->is_excused || fate->has_come || fate->txn ||
                                         former->is_dead_letter ||
                                         (a != ROAMING && !uses(RETENTION));
    }
}

// The backup may have a dead letter that was read only later, unless the message has failed since.
// Its reader's acknowledgement comes back from the other region, so the letter is not read again.
void standby_excuse_read_letter(struct presence *presence, const struct presence *saved) {
    presence->fates[SHARED].is_excused |= has_trait(STANDBY) && presence->is_dead_letter &&
                                          !saved->is_dead_letter &&
                                          presence->failures == saved->failures;
}

void standby_note_passive(unsigned region) {
    oracle_limits_apply();
    if (!regions[region].passive_ns) regions[region].passive_ns = now_ns();
}

void standby_note_switch(unsigned to) {
    for (unsigned r = 0; r < 2; r++) {
        standby_doubt_acks(r);
        if (regions[r].is_deposed) regions[r].reinstated_ns = now_ns();
        regions[r].is_deposed = false;
    }
    regions[to].is_unproven = false;
    for (unsigned t = 0; t < TOPICS; t++) regions[to].may_lack_letters[t] = false;
    standby_note_passive(!to);
    copies_note_switch(to);
    for (struct message *m = messages; m < messages + message_count; m++) {
        bool may_be_gone = notes[m - messages].may_be_unsent || notes[m - messages].may_be_lost;
        if (may_be_gone || m->dropping_regions || m->is_half) continue;
        for (struct presence *presence = m->in; presence < m->in + 2; presence++) {
            presence->is_excused &= !presence->awaits_refill;
            presence->awaits_refill = false;
        }
    }
    resets_note_switch();
    jobs_note_switch();
}

// What a time to live or a quota has taken from the replicator holds a switch up only in a backlog.
static bool is_stored_in(const struct message *message, unsigned region) {
    const bool may_be_withheld = message->dropping_regions && message->region != region;
    return message->in[region].position.is_known ||
           (!may_be_withheld && copies_exist_in(region, copies_origin_of(message)));
}

void standby_note_loss(void) {
    for (const struct message *m = messages; m < messages + message_count; m++) {
        bool is_seen = m->in[EAST].position.is_known || m->in[WEST].position.is_known;
        notes[m - messages].may_be_lost |=
            !is_seen && (m->dropping_regions || !copies_exist(copies_origin_of(m)));
    }
    halves_doubt_verdicts();
}

// A half message may still be committed.
void standby_note_deletion(unsigned topic) {
    for (const struct message *m = messages; m < messages + message_count; m++)
        notes[m - messages].is_deleted |= m->topic == topic && !m->is_half;
}

void standby_note_end(void) {
    for (unsigned r = 0; r < 2; r++) standby_note_attempt(r);
}

// Without deduplication a producer that a fault has left without a receipt stores a second copy.
static bool may_lack_second_copy(const struct message *message, unsigned region) {
    const uint64_t until_ns = message->state == CONFIRMED ? message->confirmed_ns : now_ns();
    return !oracle_is_stored_once(message, message->region) &&
           !region_was_calm(message->region, message->queued_ns, until_ns) &&
           !copies_exist_in(region, copies_origin_of(message));
}

static void sendings_back_check(struct message *message, unsigned promoted) {
    const struct origin *letters = notes[message - messages].sent_back;
    for (unsigned r = 0; r < 2; r++) {
        if (letters[r].message && !copies_exist_in(promoted, letters[r]))
            sending_back_doubt(message, r);
    }
}

// A half message is delivered in whichever region gets its commit.
void standby_note_promotion(unsigned to) {
    standby_note_attempt(to);
    resets_note_promotion(to);
    jobs_note_promotion(to);
    if (!regions[!to].is_deposed) regions[!to].deposed_ns = now_ns();
    regions[!to].is_deposed = regions[!to].is_unproven = true;
    standby_doubt_acks(!to);
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->region == to) notes[m - messages].is_late = false;
        notes[m - messages].is_contested |= regions[to].is_deposed && !is_stored_in(m, !to);
        if (m->is_half || !is_stored_in(m, to)) unsent_allow(m);
        notes[m - messages].may_have_unsent_copy |= may_lack_second_copy(m, to);
        sendings_back_check(m, to);
    }
}

void standby_note_promoted(unsigned to) {
    regions[!to].is_late = true;
}

// THE RULES

// The loser of a contest has used higher offsets than the winner's older messages have.
bool standby_offset_may_differ(const struct message *message) {
    return notes[message - messages].is_contested;
}

static bool is_read(const struct message *message, unsigned region) {
    return message->in[region].fates[READER].has_come;
}

// The letter may have been set aside after its original was acknowledged.
static void letter_take(struct audience_place place, struct rt_bytes data) {
    oracle_identify(place, data)->in[place.region].is_dead_letter = true;
}

static void unsent_take(struct audience_place place, struct rt_bytes data) {
    struct message *message = oracle_identify(place, data);
    if (message->txn && (message->txn->state == TXN_OPEN || message->txn->state == TXN_ABORTED))
        rule_broken("only what was committed arrives", "%s is unsent", message_text(message));
    notes[message - messages].is_unsent[place.region] = true;
    if (notes[message - messages].sent_back[place.region].message)
        message->in[place.region].is_dead_letter = true;
}

static void unsent_read(void) {
    static bool has_begun;
    for (unsigned i = 0; i < 2 * TOPICS && !has_begun; i++)
        unsent_reader_start((struct audience_place){i / TOPICS, i % TOPICS, READER},
                            topic_names[i % TOPICS], unsent_take);
    has_begun = true;
}

// A letter that was sent back and then set aside is owed to its subscription no more.
void standby_letters_read(void) {
    for (unsigned i = 0; i < 2 * TOPICS; i++) {
        const struct audience_place place = {i / TOPICS, i % TOPICS, DEAD_LETTERS};
        if (audience_exists(place) && standby_was_deposed_since(place.region, 0))
            unsent_reader_start(place, dead_letter_name(place), letter_take);
    }
    if (has_doubted_sending_back) unsent_read();
}

static bool may_be_dropped(const struct message *message) {
    return message->in[EAST].may_be_dropped || message->in[WEST].may_be_dropped;
}

// Without retention a run has no readers, and a subscription that wants the message has to show it.
static bool is_found(const struct message *message) {
    if (uses(RETENTION)) return is_read(message, EAST);
    bool is_wanted = false;
    for (unsigned i = 0; i < 2 * (SHARED + 1); i++) {
        const struct audience_place place = {i % 2, message->topic, (enum audience)(i / 2)};
        is_wanted |= !message->in[place.region].fates[place.audience].is_excused &&
                     !oracle_is_lenient(message, place) && !queue_excuses(message, place);
    }
    return !is_wanted || notes[message - messages].has_come;
}

// The readers of the two regions may have passed a message before and after its deadline.
static void unsent_lack_find(struct lack *lack) {
    oracle_limits_apply();
    for (const struct message *m = messages; m < messages + message_count; m++) {
        const bool *is_unsent = notes[m - messages].is_unsent;
        bool is_owed = m->state == CONFIRMED && (!m->txn || m->txn->state == TXN_COMMITTED);
        is_owed &= !queue_excuses(m, (struct audience_place){EAST, m->topic, READER});
        if (queue_may_have_expired(m) || may_be_dropped(m)) continue;
        if (is_read(m, EAST) != is_read(m, WEST))
            lack_note(lack, "both regions have the same messages", "%s is only in %s",
                      message_text(m), region_names[is_read(m, WEST)]);
        if (is_unsent[EAST] != is_unsent[WEST])
            lack_note(lack, "both regions have the same messages", "%s is unsent only in %s",
                      message_text(m), region_names[is_unsent[WEST]]);
        if (is_owed && !notes[m - messages].may_be_lost && !is_found(m) && !is_unsent[EAST])
            lack_note(lack, "nothing is lost for good", "%s is neither in its topic nor unsent",
                      message_text(m));
    }
}

static bool may_be_unsent(const struct message *message) {
    return notes[message - messages].may_be_unsent ||
           notes[message - messages].may_have_unsent_copy || message->is_half;
}

void standby_rules_check(void) {
    unsent_read();
    time_pass(SECONDS(1));
    lack_await(unsent_lack_find);
    for (const struct message *m = messages; m < messages + message_count; m++) {
        bool is_unsent = notes[m - messages].is_unsent[EAST];
        bool is_in_topic = is_read(m, !m->region) || (is_read(m, m->region) && !may_be_dropped(m));
        run.verdict->standby_reached[STANDBY_UNSENT] += is_unsent;
        run.verdict->standby_reached[STANDBY_HALF] += m->is_half && is_read(m, EAST);
        if (notes[m - messages].is_deleted && (is_read(m, EAST) || is_read(m, WEST)))
            rule_broken("a deleted topic stays deleted", "%s is back", message_text(m));
        if (is_unsent && !may_be_unsent(m))
            rule_broken("only a promotion sets messages aside", "%s is unsent", message_text(m));
        if (notes[m - messages].is_late && m->state == CONFIRMED && is_in_topic)
            rule_broken("an old epoch does not enter the topic", "%s is in it", message_text(m));
    }
}
