// Which region has a message for certain, in its topic or as an unsent one. Operators learn that
// from a switch, from `geminga region status` and from a backup.
#include <string.h>

#include "tests/sim/system/standby/standby.h"

static struct holder {
    uint64_t has_ns[2];                     // it has all that this region had confirmed until then
    uint64_t saved_ns[2];                   // the same for its backup
    uint64_t lost_ns;                       // when it last lost its disks
    uint64_t switched_ns, saved_switch_ns;  // it has been refilled with topics deleted before
    uint64_t backup_ns;
    uint64_t attempt_ns;      // of the last request to make it active
    bool has_forgotten_loss;  // it was restored to a time before the other region lost its disks
} holders[2];

static uint64_t deleted_ns[2][TOPICS];
static bool has_begun_anew;

// When a message with a transaction or a row was first seen to be owed; 0: not yet.
static uint64_t owed_ns[MESSAGES_MAX];

bool copies_exist_in(unsigned region, struct origin origin) {
    const uint64_t gone_ns = origin.message ? deleted_ns[region][origin.message->topic] : 0;
    if (origin.sent_ns < gone_ns && holders[region].switched_ns < gone_ns) return false;
    if (origin.region == region && origin.sent_ns > holders[region].lost_ns) return true;
    return origin.confirmed_ns && origin.confirmed_ns < holders[region].has_ns[origin.region];
}

bool copies_may_all_lack(unsigned region) {
    return !holders[region].has_ns[!region];
}

bool copies_began_anew(void) {
    return has_begun_anew;
}

bool copies_were_lost_since(unsigned region, uint64_t time_ns) {
    return holders[region].lost_ns > time_ns;
}

bool copies_exist(struct origin origin) {
    return copies_exist_in(EAST, origin) || copies_exist_in(WEST, origin);
}

struct origin copies_origin_of(const struct message *message) {
    return (struct origin){message->region, message->queued_ns,
                           message->txn ? owed_ns[message - messages] : message->confirmed_ns,
                           message};
}

// A half message that a region has can be committed there.
static void commits_note(void) {
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (!m->txn || m->state != CONFIRMED || owed_ns[m - messages]) continue;
        if (m->is_half || m->txn->state == TXN_COMMITTED) owed_ns[m - messages] = now_ns() - 1;
    }
}

static bool may_lack_own(unsigned region) {
    return holders[region].has_ns[region] < holders[region].lost_ns;
}

void copies_note_attempt(unsigned to) {
    commits_note();
    holders[to].attempt_ns = now_ns();
}

// The new active region confirms messages before the switch answers, and nothing waits for those.
void copies_note_switch(unsigned to) {
    holders[EAST].switched_ns = holders[WEST].switched_ns = now_ns();
    commits_note();
    for (unsigned i = 0; i < 2 * 2; i++) holders[i / 2].has_ns[i % 2] = now_ns();
    holders[!to].has_ns[to] = holders[to].attempt_ns;
}

void copies_note_backup(unsigned region) {
    if (!has_trait(STANDBY)) return;
    struct holder *self = &holders[region];
    commits_note();
    memcpy(self->saved_ns, self->has_ns, sizeof(self->saved_ns));
    if (!may_lack_own(region)) self->saved_ns[region] = now_ns();
    self->saved_switch_ns = self->switched_ns;
    self->backup_ns = now_ns();
}

void copies_note_loss(unsigned region, bool has_backup) {
    struct holder *self = &holders[region];
    for (unsigned r = 0; r < 2; r++) self->has_ns[r] = has_backup ? self->saved_ns[r] : 0;
    self->switched_ns = has_backup ? self->saved_switch_ns : 0;
    self->lost_ns = now_ns();
    self->has_forgotten_loss = has_backup && self->backup_ns < holders[!region].lost_ns;
    has_begun_anew |= !has_backup;
}

bool copies_loss_is_forgotten(unsigned region) {
    return holders[region].has_forgotten_loss;
}

void copies_note_deletion(unsigned region, unsigned topic) {
    deleted_ns[region][topic] = now_ns();
    has_begun_anew = true;
}

static bool status_counts_no_loss(void) {
    const json_t *spaces = rest_json("namespaces", NULL);
    for (size_t i = 0; i < json_array_size(spaces); i++) {
        const json_t *space = json_array_get(spaces, i);
        const json_t *count = json_object_get(json_object_get(space, "loss"), "messages");
        if (strcmp(json_string_value(json_object_get(space, "name")), SPACE) == 0)
            return json_is_integer(count) && json_integer_value(count) == 0 &&
                   !strstr(rest_text(), "\"mqttSessions\"") &&
                   !strstr(rest_text(), "\"definitions\"");
    }
    return false;
}

// A region knows what a restored one lacks only after it has reached it again.
void copies_ask_status(unsigned region) {
    const uint64_t asked_ns = now_ns(), lost_ns = holders[!region].lost_ns;
    bool may_be_unaware = lost_ns > holders[!region].has_ns[region] &&
                          !(region_was_faultless(!region, asked_ns, asked_ns) &&
                            region_was_faultless(BETWEEN_REGIONS, asked_ns, asked_ns));
    if (may_lack_own(region) || may_be_unaware) return;
    commits_note();
    if (rest(region, "GET", NULL, "/admin/v2/region/status") != 200 || !status_counts_no_loss())
        return;
    holders[!region].has_ns[region] = asked_ns;
    run.verdict->standby_reached[STANDBY_SAFE_STATUS]++;
}
