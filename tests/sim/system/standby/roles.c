// Which region has to take producers. A request of an operator puts that in doubt, until its answer
// or the records of both regions show the outcome.
#include <string.h>

#include "tests/sim/system/standby/standby.h"

enum {
    TRAVEL_MS = 20,  // of a refusal
    WATCH_MS = 500,  // until all brokers have a record
    REQUEST_S = STANDBY_SWITCH_S + 2
};

static unsigned active = EAST;
static uint64_t closed_ns[2];  // until when the region may have refused producers
static json_int_t highest_epoch;
static uint64_t open_request_ns;  // of the last one that may still be running; 0: there is none

unsigned standby_active(void) {
    return active;
}

bool standby_may_refuse(unsigned region, uint64_t since_ns) {
    if (!has_trait(STANDBY)) return false;
    return closed_ns[region] > since_ns || region_doubt_end(region) > since_ns;
}

void roles_begin(void) {
    closed_ns[WEST] = UINT64_MAX;
    highest_epoch = json_integer_value(rest_json("epoch", NULL));
}

void roles_note_loss(void) {
    closed_ns[active] = UINT64_MAX;
}

static bool has_open_request(void) {
    bool is_over = now_ns() > open_request_ns + SECONDS(REQUEST_S);
    for (unsigned r = 0; r <= BETWEEN_REGIONS && is_over; r++)
        is_over = region_was_faultless(r, now_ns() - SECONDS(REQUEST_S), now_ns());
    if (is_over) open_request_ns = 0;
    return open_request_ns != 0;
}

static struct record {
    json_int_t epoch;
    unsigned active;
    bool is_draining;
} record_read(void) {
    const char *name = json_string_value(rest_json("active", NULL));
    const struct record record = {json_integer_value(rest_json("epoch", NULL)),
                                  name && strcmp(name, region_names[WEST]) == 0 ? WEST : EAST,
                                  json_is_true(rest_json("isDraining", NULL))};
    if (record.epoch > highest_epoch) highest_epoch = record.epoch;
    return record;
}

bool roles_are_agreed(void) {
    struct record records[2];
    for (unsigned r = 0; r < 2; r++) {
        if (rest(r, "GET", NULL, STANDBY_PATH) != 200) return false;
        records[r] = record_read();
        if (records[r].is_draining) return false;
    }
    if (records[EAST].epoch != records[WEST].epoch || records[EAST].active != records[WEST].active)
        return false;
    active = records[EAST].active;
    if (closed_ns[active] == UINT64_MAX && !has_open_request())
        closed_ns[active] = now_ns() + MILLISECONDS(WATCH_MS);
    return true;
}

// A call during a fault would hold the plan up until the repair.
void roles_learn(void) {
    bool is_calm = oracle_calm_ns(EAST) < now_ns() && oracle_calm_ns(WEST) < now_ns();
    if (closed_ns[active] == UINT64_MAX && is_calm && !has_open_request()) (void)roles_are_agreed();
}

// Only an answer with a new epoch rules out that the other region has been promoted beyond it.
int roles_request(unsigned asked, const char *request) {
    const json_int_t former_epoch = highest_epoch;
    const bool is_alone = !has_open_request();
    closed_ns[EAST] = closed_ns[WEST] = UINT64_MAX;
    int status = rest(asked, "POST", NULL, STANDBY_PATH "/%s", request);
    if (status != 200) {
        if (status / 100 != 4 && !strstr(rest_text(), "Nothing has changed"))
            open_request_ns = now_ns();
        return status;
    }
    const struct record record = record_read();
    bool is_known_everywhere =
        rest_json("pauseMs", NULL) || (rest_json("ends", NULL) && !rest_json("objection", NULL));
    active = record.active;
    if (is_alone && is_known_everywhere && record.epoch > former_epoch)
        closed_ns[active] = now_ns() + MILLISECONDS(TRAVEL_MS);
    return status;
}
