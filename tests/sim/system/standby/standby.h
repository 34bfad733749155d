// The model with a standby namespace: operators switch it and promote regions, also during faults.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_STANDBY_STANDBY_H
#define GEMINGA_TESTS_SIM_SYSTEM_STANDBY_STANDBY_H

#include "tests/sim/system/oracle.h"

#define STANDBY_PATH SPACE_PATH "/standby"
enum { STANDBY_SWITCH_S = 8 };  // the time-out that operators give a switch

// acts.c
void standby_plan_draw(struct plan *plan, uint64_t seed);
const struct act *standby_act_find(const char *name);  // also those of act_find
void standby_prepare(void);
void standby_offsets_begin(unsigned region, unsigned topic);
// After the faults: the regions have to agree, and a switch has to succeed.
void standby_settle(void);
void standby_end(void);                    // checks the rules, and turns the mode off
bool standby_was_calm(uint64_t since_ns);  // in both regions, and between them
bool standby_promote(unsigned region);     // whether it has succeeded

// plan_text.c
void standby_plan_read(struct plan *plan, FILE *text);

// distance.c
void distance_set(unsigned a, unsigned b);  // between all servers of two regions that exist
uint64_t round_trips_ns(unsigned count);    // between regions, at the longest; 0 without a distance

// copies.c
struct origin {
    unsigned region;
    uint64_t sent_ns, confirmed_ns;  // confirmed_ns 0 or UINT64_MAX: it has no receipt
    const struct message *message;   // NULL: it is in none of the oracle's topics
};
struct origin copies_origin_of(const struct message *message);
bool copies_exist_in(unsigned region, struct origin origin);
bool copies_exist(struct origin origin);    // in any region
bool copies_may_all_lack(unsigned region);  // it is new, and nothing has shown that it is filled
bool copies_began_anew(void);               // a region or one of its topics has
bool copies_were_lost_since(unsigned region, uint64_t time_ns);
// Whether it was restored to a time before the other region lost its disks.
bool copies_loss_is_forgotten(unsigned region);
void copies_note_attempt(unsigned to);
void copies_note_switch(unsigned to);
void copies_note_backup(unsigned region);  // when it begins
void copies_note_loss(unsigned region, bool has_backup);
void copies_note_deletion(unsigned region, unsigned topic);
void copies_ask_status(unsigned region);  // of the active region

// topics.c
void roamer_reset(const struct step *step);
void roamer_skip(const struct step *step);
// Whether a reset since the last switch has brought back messages that the standby may have
// trimmed, or a withheld message may be in a backlog: after any reset or promotion, or in that of
// Kafka's group.
bool backlogs_may_reach_lacked(unsigned topic);
// Whether a time to live or an eviction may have taken the message from a replicator that a fault
// or a quota held up.
bool standby_may_be_withheld(const struct message *message);
void resets_note_switch(void);
void resets_note_promotion(unsigned to);
void standby_topic_delete(const struct step *step);

// neighbour.c: in seeds with a third region. The functions do nothing in the rest.
void neighbour_found(void);
void neighbour_prepare_space(unsigned region);
void neighbour_publish(unsigned region);
void neighbour_settle(void);
void neighbour_delete(void);

// losses.c
void standby_restore(const struct step *step);
void active_restore(const struct step *step);
#define REINSTALL_IN_REACH "install the standby anew, in reach of the active region"
void standby_reinstall(const struct step *step);

// devices.c: in each third seed. The other functions do nothing in the rest.
bool standby_has_devices(void);
void devices_prepare(void);
void devices_act(const struct step *step);
void devices_note_promotion(void);
void devices_doubt_sessions(unsigned promoted);  // if it is new, and may not be filled
void devices_note_loss(unsigned region);
void devices_avoid(unsigned region);  // REGIONS: none
void devices_settle(void);            // after standby_settle's switch

// jobs.c: in two of three seeds, half of them by AMQP. The other functions do nothing in the rest.
bool standby_has_jobs(void);
bool standby_has_amqp(void);
void jobs_prepare(void);
void jobs_publish(const struct step *step);
void jobs_work(const struct step *step);  // in the active region
void jobs_stop_worker(void);
void jobs_stop_in(unsigned region);
void jobs_note_promotion(unsigned to);
void jobs_note_switch(void);
void jobs_note_loss(void);
// Whether a job is older than a promotion that has deposed the region, or than the next switch.
bool jobs_may_be_trimmed_by_deposed(unsigned region);
void jobs_prepare_anew(unsigned region);  // in a new standby
void jobs_settle(void);                   // after standby_settle's switch
void jobs_check_standby(void);            // after the regions have caught up

// roles.c
unsigned standby_active(void);  // as far as the operators know
// Whether it may have been on standby, in a switch or in doubt of its role since a time.
bool standby_may_refuse(unsigned region, uint64_t since_ns);
void roles_begin(void);                                  // east has become the active region
void roles_note_loss(void);                              // of the active region
int roles_request(unsigned asked, const char *request);  // below STANDBY_PATH; as rest()
bool roles_are_agreed(void);                             // asks both regions; false during a switch
void roles_learn(void);  // asks them if the roles are in doubt, and there is no fault

// rules.c
void standby_note_messages(void);  // after an act that may have queued some
void standby_note_delivery(const struct message *message);
// After a call that sends the dead letters of a subscription back.
void standby_note_sending_back(struct audience_place place, uint64_t asked_ns, bool is_complete);
void standby_note_attempt(unsigned to);      // the region may become active from now on
void standby_note_switch(unsigned to);       // it has, and the other one has no producers
void standby_note_promotion(unsigned to);    // before the request
void standby_note_promoted(unsigned to);     // all its brokers know it
void standby_note_passive(unsigned region);  // it refuses producers until the next attempt
void standby_note_loss(void);                // of a region's disks, after copies_note_loss
void standby_note_deletion(unsigned topic);  // in both regions
void standby_doubt_acks(unsigned region);    // that a promotion may have undone
// For a message that a region has lost: it need not come again where it had come.
void standby_excuse_consumed(struct presence *presence, const struct presence *former);
// For a message that a restore brings back, before `presence` is put back to `saved`.
void standby_excuse_read_letter(struct presence *presence, const struct presence *saved);
void standby_note_end(void);                                       // before the mode is turned off
bool standby_is_passive_since(unsigned region, uint64_t time_ns);  // for certain, until now
// From the promotion of the other region until the next switch.
bool standby_was_deposed_since(unsigned region, uint64_t time_ns);
// Whether it was deposed, and no switch to it has shown since that it lacks no backlog.
bool standby_is_unproven(unsigned region);
// Whether such a region has sent dead letters back, and a promotion may have undone that.
bool standby_may_lack_letters(struct audience_place place);
bool standby_had_promotion(void);
bool standby_may_have_lost(const struct message *message);  // with the disks that had it
void standby_letters_read(void);  // dead letters that a promotion has set aside
bool standby_offset_may_differ(const struct message *message);
void standby_rules_check(void);

// unsent.c: reads TOPIC-unsent in the region of `place`.
typedef void unsent_take_fn(struct audience_place place, struct rt_bytes data);
void unsent_reader_start(struct audience_place place, const char *topic, unsent_take_fn *take);
void reader_start(struct audience_place place, const char *full_topic, const char *subscription,
                  unsent_take_fn *take);
void reader_acknowledge(void);   // in `take`: that message alone
void unsent_readers_stop(void);  // all

#endif
