// What a standby namespace promises besides the rules of oracle.c. After a forced promotion those
// excuse each message that may belong to an unsent tail, and the rules here take their place.
#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/standby.h"

static struct {
    bool may_be_unsent;
    bool is_late;  // it was published after the other region had been promoted
} notes[MESSAGES_MAX];
static unsigned noted_count;
static bool has_contest;  // a region was promoted before it had set its own tail aside

static struct {
    bool is_deposed;  // it may still act as the active region, although the other one was promoted
    bool is_late;     // the other one takes none of its messages any more
    uint64_t passive_ns;  // since when it has certainly refused producers; 0: it may take them
} regions[2];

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
    regions[to].passive_ns = 0;
    regions[to].is_late = false;
    for (unsigned i = 0; i < noted_count; i++)
        notes[i].is_late &= messages[i].region != to || messages[i].state == CONFIRMED;
}

void standby_note_switch(unsigned to) {
    regions[to].is_deposed = regions[!to].is_deposed = false;
    if (!regions[!to].passive_ns) regions[!to].passive_ns = now_ns();
}

// A half message is delivered in whichever region gets its commit.
void standby_note_promotion(unsigned to) {
    standby_note_attempt(to);
    has_contest |= regions[to].is_deposed;
    regions[!to].is_deposed = true;
    for (struct message *m = messages; m < messages + message_count; m++) {
        if (m->region == to) notes[m - messages].is_late = false;
        if (m->is_half || (m->region != to && !m->in[to].position.is_known)) unsent_allow(m);
    }
}

void standby_note_promoted(unsigned to) {
    regions[!to].is_late = true;
}

// After a contest the loser has used higher offsets than the winner's older messages have.
bool standby_offsets_are_equal(const struct message *message) {
    return !has_contest && oracle_is_stored_once(message, EAST) &&
           oracle_is_stored_once(message, WEST);
}

static bool is_read(const struct message *message, unsigned region) {
    return message->in[region].fates[READER].has_come;
}

static void unsent_lack_find(struct lack *lack) {
    for (const struct message *m = messages; m < messages + message_count; m++) {
        bool is_owed = m->state == CONFIRMED && (!m->txn || m->txn->state == TXN_COMMITTED);
        is_owed &= !queue_excuses(m, (struct audience_place){EAST, m->topic, READER});
        if (is_read(m, EAST) != is_read(m, WEST))
            lack_note(lack, "both regions have the same messages", "%s is only in %s",
                      message_text(m), region_names[is_read(m, WEST)]);
        if (unsent_has(EAST, m) != unsent_has(WEST, m))
            lack_note(lack, "both regions have the same messages", "%s is unsent only in %s",
                      message_text(m), region_names[unsent_has(WEST, m)]);
        if (is_owed && notes[m - messages].may_be_unsent && !is_read(m, EAST) &&
            !unsent_has(EAST, m))
            lack_note(lack, "a promotion loses nothing for good",
                      "%s is neither in its topic nor unsent", message_text(m));
    }
}

void standby_rules_check(void) {
    unsent_readers_start();
    time_pass(SECONDS(1));
    lack_await(unsent_lack_find);
    unsent_readers_stop();
    for (unsigned r = 0; r < 2; r++) writers_check(r);
    for (const struct message *m = messages; m < messages + message_count; m++) {
        bool is_unsent = unsent_has(EAST, m);
        run.verdict->standby_reached[STANDBY_UNSENT] += is_unsent;
        run.verdict->standby_reached[STANDBY_HALF] += m->is_half && is_read(m, EAST);
        if (is_unsent && !notes[m - messages].may_be_unsent && !m->is_half)
            rule_broken("only a promotion sets messages aside", "%s is unsent", message_text(m));
        if (notes[m - messages].is_late && m->state == CONFIRMED && is_read(m, EAST))
            rule_broken("an old epoch does not enter the topic", "%s is in it", message_text(m));
    }
}
