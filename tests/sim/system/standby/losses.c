// A region loses its disks, and operators do what docs/failover.md tells them.
#include <string.h>

#include "tests/sim/system/clients.h"
#include "tests/sim/system/last_values.h"
#include "tests/sim/system/standby/jobs.h"

enum { CATCH_UP_MS = 300 };

static unsigned lost;

// Makes a backup if there is none; mostly in a bucket. It may be from a time with other roles.
static bool backup_provide(const struct step *step, unsigned region) {
    struct step moved = *step;
    moved.region = region;
    moved.number |= step->number % 4 != 0;
    if (!backup_exists(region)) restore(&moved);
    if (!backup_exists(region)) return false;
    standby_act_find("publish, mostly in the active region")->run(step);
    time_pass(MILLISECONDS(step->pause_ms));
    return true;
}

static void loss_note(bool has_backup) {
    copies_note_loss(lost, has_backup);
    standby_note_loss();
    jobs_note_loss();
    // The backup may lack the subscriptions, and a worker would make separate ones on the standby.
    if (has_backup && copies_may_all_lack(lost)) jobs_stop_in(lost);
    devices_note_loss(lost);
    last_values_note_loss();
}

void standby_restore(const struct step *step) {
    lost = !standby_active();
    if (!standby_is_passive_since(lost, now_ns()) || !backup_provide(step, lost)) return;
    restore_disks(lost, step->number);
    loss_note(true);
    restore_start(lost);
    restore_adopt(lost);
    jobs_declare_if_lost();
}

// THE ACTIVE REGION

static void promotion_lack_find(struct lack *lack) {
    if (!standby_promote(!lost))
        lack_note(lack, "a promotion succeeds without faults", "%.300s", rest_text());
}

static void survivor_promote(void) {
    faults_await_repair(!lost);
    time_pass_until(oracle_calm_ns(!lost));
    lack_await(promotion_lack_find);
}

// A snapshot of the disks starts only after the promotion. A cluster that `geminga restore` has
// made may start before it, and has to refuse the producers that come.
void active_restore(const struct step *step) {
    const unsigned order = step->number / 4 % 3;
    for (unsigned r = 0; r < 2; r++) faults_await_repair(r);
    if (!roles_are_agreed()) return;
    lost = standby_active();
    if (!backup_provide(step, lost) || !roles_are_agreed() || standby_active() != lost) return;
    if (step->number / 12 % 2) {
        time_pass(MILLISECONDS(CATCH_UP_MS) + round_trips_ns(1));
        copies_ask_status(lost);
    }
    const bool starts_first = backup_is_in_bucket(lost) && order != 0;
    restore_disks(lost, step->number);
    loss_note(true);
    roles_note_loss();
    run.verdict->standby_reached[STANDBY_LOST_ACTIVE]++;
    if (backup_is_in_bucket(lost)) standby_note_passive(lost);
    if (!starts_first) survivor_promote();
    restore_start(lost);
    if (starts_first && order == 2) restore_adopt(lost);
    for (unsigned r = 0; r < 2; r++) producer_publish(r, step->topic, step->number, false);
    standby_note_messages();
    if (starts_first) {
        faults_await_repair(lost);
        survivor_promote();
    }
    if (!starts_first || order != 2) restore_adopt(lost);
    jobs_declare_if_lost();
    if (step->number / 24 % 2) standby_act_find("switch the namespace")->run(step);
}

// A NEW STANDBY

static void mode_lack_find(struct lack *lack) {
    rest(lost, "GET", NULL, STANDBY_PATH);
    const char *name = json_string_value(rest_json("active", NULL));
    if (!name || strcmp(name, region_names[!lost]) != 0)
        lack_note(lack, "a new standby learns its role", "%s has %.200s", region_names[lost],
                  rest_text());
}

// A new cluster cannot know of the mode until it has reached the other one, so clients stay away.
void standby_reinstall(const struct step *step) {
    lost = !standby_active();
    if (!standby_is_passive_since(lost, now_ns())) return;
    standby_act_find("publish, mostly in the active region")->run(step);
    faults_await_repair(lost);
    jobs_stop_in(lost);
    devices_avoid(lost);
    last_values_stop(lost);
    region_reinstall(lost, strcmp(step->act->name, REINSTALL_IN_REACH) == 0);
    loss_note(false);
    run.verdict->standby_reached[STANDBY_NEW]++;
    time_pass_until(regions_outage_end());
    faults_await_repair(!lost);
    lack_await(mode_lack_find);
    jobs_prepare_anew(lost);
    jobs_declare_if_lost();
    devices_avoid(REGIONS);
}
