// A region with a standby cluster. README.md has the rules.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_STANDBY_PAIR_H
#define GEMINGA_TESTS_SIM_SYSTEM_STANDBY_PAIR_H

#include "broker/standby/role.h"
#include "tests/sim/system/system.h"

#define SPARE_TOPIC "spare"  // no client uses it
enum { PAIR_INTERVAL_MS = 1000, PAIR_RECOVERY_S = 12 };

// pair.c

// What the model knows of the pair.
struct pairing {
    struct standby_role roles[2];  // of the sites, as their leaders have last stored them
    // The last complete cut, in true time. It has all that was confirmed before.
    int64_t cut_number;
    uint64_t cut_ns;
    uint64_t completed_ns;         // it has nothing that was sent later
    bool may_switch, may_promote;  // an operator has asked for it
    bool is_promoted;   // the standby, by force; the clients are still with the former primary
    bool bars_clients;  // their new connections are refused
    bool is_forked;     // WEST is a former primary that does not follow yet
};
extern struct pairing pairing;
extern unsigned pair_planted_bugs;  // STANDBY_BUG_...; set before plan_judge

int pair_flags_add(unsigned site, const char **flags);
const char *pair_token_header(void);
// Delays and expiry follow the clock of the cluster that serves, so they may end this much earlier
// or later. 0 in a run without them, or with equal clocks.
unsigned pair_deadline_shift_ms(void);
// How far the clock of the serving cluster may have jumped: 0 before the first switch.
unsigned pair_clock_jump_ms(void);
void pair_create(void);  // the servers of the standby
void pair_found(void);   // starts them, and begins the seed
// Calls a route below /admin/v2/standby once. Returns the status.
int pair_ask(unsigned site, const char *route, const char *body);
int pair_insist(unsigned site, const char *route, const char *body);  // until it is 200 or 409
int pair_join(bool discards);                                         // WEST asks to follow EAST
const struct standby_role *pair_role(unsigned region);
bool pair_has_open_broker(unsigned region);
void pair_clients_move(void);  // to the promoted cluster
// Whether the former primary still owed the message to a subscription when the clients moved.
struct message;
bool pair_was_awaited(const struct message *message);
// Waits until the condition holds, at most for the time of a recovery.
void pair_await(bool (*condition)(void), const char *rule, const char *what);

// compare.c. No fault may be in effect.

void copy_read(unsigned region);  // its nodes and entries
// The region has what was read, except what has changed at the first region since.
void copy_compare(unsigned region, const char *rule);
bool pin_exists(unsigned region);

// acts.c

extern const struct act pair_act_rows[], pair_end_act;
extern const struct act pair_rollback_act;  // no act of the pair may follow it
extern const unsigned pair_act_row_count;
enum { PAIR_SWITCH_ROW, PAIR_FAILOVER_ROW, PAIR_FAILBACK_ROW, PAIR_COMPARE_ROW, PAIR_OUTAGE_ROW };

#endif
