// What operators do with a pair, and the faults that only a pair has.
#include "tests/sim/system/clients.h"
#include "tests/sim/system/standby/pair.h"

enum { TRANSFER_MS = 300, OUTAGE_S = 38, FAULT_DELAY_MS = 1500, NOT_LISTED = -2 };

#define FORK_RULE "a former primary is fenced"
#define EXPORT_RULE "later messages are exported"
#define FENCE_RULE "fenced data stay"
#define PROGRESS_RULE "the standby catches up"

// FAULTS

static unsigned link_cuts;

static void link_set(bool is_cut) {
    const unsigned count = region_broker_count();
    link_cuts = is_cut ? link_cuts + 1 : link_cuts - 1;
    for (unsigned i = 0; i < 2 * count * count; i++)
        (link_cuts ? rt_sim_cut : rt_sim_heal)(run.sim, region_broker(i % 2, i / 2 / count),
                                               region_broker(!(i % 2), i / 2 % count));
}

static void link_cut(const struct step *step) {
    (void)step;
    link_set(true);
}

static void link_heal(const struct step *step) {
    (void)step;
    link_set(false);
}

static void link_reset(const struct step *step) {
    const unsigned count = region_broker_count();
    for (unsigned i = 0; i < count * count; i++)
        (step->number % 2 ? rt_sim_half_open : rt_sim_reset_connections)(
            run.sim, region_broker(step->region, i / count), region_broker(!step->region, i));
}

static void nothing_repair(const struct step *step) {
    (void)step;
}

static void capacity_set(const struct step *step, uint64_t bytes) {
    struct rt_sim_node *bookie = region_bookie(step->region, step->number);
    struct rt_sim_disk disk = rt_sim_disk_get(bookie);
    disk.capacity_bytes = bytes;
    rt_sim_disk_set(bookie, &disk);
}

static void disk_fill(const struct step *step) {
    run.has_full_disk = true;
    capacity_set(step, 1);
}

static void disk_enlarge(const struct step *step) {
    capacity_set(step, UINT64_C(1) << 40);
}

static const struct act link_fault = {"cut the link", link_cut, .weight = 4, .repair = link_heal};

// A fault at either side that meets the change of roles at a random moment.
static void fault_aim(const struct step *step) {
    struct rt_random random;
    rt_random_seed(&random, run.plan->seed + step->number);
    if (rt_random_below(&random, 3) == 0) return;
    struct step fault = *step;
    fault.act =
        rt_random_below(&random, 5) ? fault_draw_local(&random, run.plan->features) : &link_fault;
    fault.region = (unsigned)rt_random_below(&random, 2);
    fault.number = 1 + 3 * (unsigned)rt_random_below(&random, 300);
    const uint64_t span_ms = FAULT_DELAY_MS >> 2 * rt_random_below(&random, 4);
    fault_begin_after(&fault, rt_random_below(&random, MILLISECONDS(span_ms)));
}

static void clients_work(const struct step *step) {
    if (uses(MQTT) || uses(AMQP) || has_trait(ROCKETMQ)) return;
    producer_publish(EAST, step->topic, step->number, false);
}

// WAITING

static uint64_t awaited_ns;

static bool has_newer_cut(void) {
    return pairing.cut_ns > awaited_ns && pair_role(WEST)->complete.number;
}

static void cut_await(void) {
    awaited_ns = now_ns();
    pair_await(has_newer_cut, PROGRESS_RULE, "no cut completes");
}

static bool is_settled(void) {
    return pair_role(EAST)->state == STANDBY_PRIMARY && pair_has_open_broker(EAST);
}

static bool are_servers_up(void) {
    for (unsigned region = 0; region < 2; region++) {
        if (pair_ask(site_of(region), "status", NULL) != 200) return false;
    }
    return true;
}

// Also starts a former primary that has lost power.
static void all_repair(void) {
    faults_repair_all();
    region_start(WEST);
    pair_await(is_settled, "a change of roles ends", "no cluster serves");
}

// THE FAILBACK

static bool is_closed(void) {
    return !pairing.is_forked ||
           (pair_role(WEST)->state == STANDBY_FENCED && !pair_has_open_broker(WEST));
}

static bool has_joined(void) {
    return pair_join(true) == 200;
}

// Returns the first entry of the ledger that the last answer exports. -1: none.
static json_int_t first_exported(int64_t id) {
    json_t *logs = rest_json("logs", NULL);
    for (void *at = json_object_iter(logs); at; at = json_object_iter_next(logs, at)) {
        const json_t *ledgers = json_object_iter_value(at);
        for (size_t i = 0; i < json_array_size(ledgers); i++) {
            const json_t *row = json_array_get(ledgers, i);
            if (json_integer_value(json_array_get(row, 0)) == id)
                return json_integer_value(json_array_get(row, 1));
        }
    }
    return NOT_LISTED;
}

// Without retention, a ledger whose messages were acknowledged may be gone.
static void export_check(void) {
    const unsigned promotions = run.verdict->standby_reached[PAIR_PROMOTED];
    if (pair_insist(site_of(WEST), "export", "{}") != 200 ||
        json_array_size(rest_json("lost", NULL)))
        rule_broken(EXPORT_RULE, "%.500s", rest_text());
    for (const struct message *m = messages; m < messages + message_count; m++) {
        if (!m->receipt.is_known || m->promotions + 1 != promotions ||
            m->queued_ns <= pairing.completed_ns)
            continue;
        const json_int_t first = first_exported(m->receipt.ledger);
        if (first == NOT_LISTED ? uses(RETENTION) || pair_was_awaited(m)
                                : first < 0 || first > m->receipt.entry)
            rule_broken(EXPORT_RULE, "%lld:%lld is not in %.500s", (long long)m->receipt.ledger,
                        (long long)m->receipt.entry, rest_text());
        run.verdict->standby_reached[PAIR_EXPORTED] += first >= 0;
    }
}

static void fence_check(const struct step *step) {
    pair_await(are_servers_up, "operators get answers", "a cluster has no leader");
    copy_read(WEST);
    if (pair_join(false) != 409 || pair_insist(site_of(WEST), "promote", "{\"force\":true}") != 409)
        rule_broken(FENCE_RULE, "the fenced cluster accepts an order: %.300s", rest_text());
    rt_sim_crash(region_broker(WEST, step->number), RT_SIM_KILL);
    region_start(WEST);
    time_pass(MILLISECONDS(PAIR_INTERVAL_MS + TRANSFER_MS));
    if (pair_has_open_broker(WEST)) rule_broken(FORK_RULE, "it has an open broker again");
    copy_compare(WEST, FENCE_RULE);
    export_check();
    run.verdict->standby_reached[PAIR_FENCED]++;
}

static void fail_back(const struct step *step) {
    if (!pairing.is_forked) return;
    all_repair();
    pair_await(is_closed, FORK_RULE, "it is not");
    if (!pairing.is_forked) return;  // it had handed over
    if (step->number % 2) fence_check(step);
    pair_await(has_joined, "a fenced cluster can follow", "it is refused");
    store_disown();  // what it has offloaded since the cut
    run.verdict->standby_reached[PAIR_DISCARDED]++;
}

static void fail_back_in_fault(const struct step *step) {
    fail_back(step);
    fault_aim(step);
}

// SWITCHING AND PROMOTING

static unsigned promoted_site;

// The leader may end between its answer and the watcher's next look.
static bool is_promotion_seen(void) {
    return pairing.roles[promoted_site].state != STANDBY_FOLLOWING;
}

static void promote(unsigned site, bool is_forced, const struct step *step) {
    pairing.may_promote = true;
    promoted_site = site;
    if (pair_insist(site, "promote", is_forced ? "{\"force\":true}" : "{}") == 200 && is_forced)
        pair_await(is_promotion_seen, "a change of roles ends", "the promotion is forgotten");
    if (!pairing.is_promoted) return;
    clients_work(step);
    time_pass(MILLISECONDS(step->number % 4 ? step->number % 50 : step->number * 2));
    pair_clients_move();
}

// The standby does not hear of the handover, so both clusters can be promoted at the same cut.
static void handover_lose(unsigned primary, const struct step *step) {
    struct step cut = *step;
    const uint64_t began_ns = now_ns();
    while (pairing.roles[primary].state == STANDBY_STOPPING && now_ns() - began_ns < SECONDS(1))
        time_pass(20 * RT_NS_PER_US);
    cut.act = &link_fault;
    cut.number = 1;  // it begins at once
    fault_begin(&cut);
    promote(!primary, true, step);
    if (step->number % 2 || pairing.roles[primary].state != STANDBY_FOLLOWING) return;
    clients_work(step);
    time_pass(MILLISECONDS(step->number));
    promote(primary, true, step);
}

// The clients move when the standby has taken over, which may be in a later step.
static void switch_over(const struct step *step) {
    const unsigned variant = step->number / 7 % 10;
    char body[40];
    fail_back(step);
    if (pair_role(EAST)->state != STANDBY_PRIMARY) return;
    if (!pair_role(WEST)->complete.number) time_pass(MILLISECONDS(PAIR_INTERVAL_MS));
    const unsigned primary = site_of(EAST);
    const bool loses_handover = variant == 5 && has_trait(SURVIVORS);
    clients_work(step);
    if (!loses_handover) fault_aim(step);
    snprintf(body, sizeof(body), "{\"timeoutMs\":%u}",
             variant == 0 ? 1 + step->number % 300 : 20000);
    pairing.may_switch = true;
    if (pair_ask(primary, "switch", body) != 200) return;
    if (loses_handover) return handover_lose(primary, step);
    time_pass(MILLISECONDS(step->number % 3 ? step->number % 40 : step->number % 300));
    if (variant == 1 || variant == 2)
        run.verdict->standby_reached[PAIR_NOT_SWITCHED] += pair_ask(primary, "abort", "{}") == 200;
    if (has_trait(SURVIVORS) && (variant == 3 || variant == 4))
        promote(!primary, variant == 4, step);
}

// The primary is dead, cut off, or in reach.
static void fail_over(const struct step *step) {
    const unsigned variant = step->number / 7 % 3;
    fail_back(step);
    if (!pair_role(WEST)->complete.number) time_pass(MILLISECONDS(PAIR_INTERVAL_MS));
    if (!pair_role(WEST)->complete.number) return;
    const unsigned standby = site_of(WEST);
    struct step cut = *step;
    cut.act = &link_fault;
    clients_work(step);
    variant == 1 ? fault_begin(&cut) : fault_aim(step);
    time_pass(MILLISECONDS(step->number % 30));
    if (standby != site_of(WEST)) return;  // a switch has ended
    if (variant == 0) {
        const uint64_t end_ns = faults_end(WEST) > now_ns() ? faults_end(WEST) : now_ns();
        oracle_fault(EAST, UNSTORED_ACKS_NS, end_ns + SECONDS(2 * PAIR_RECOVERY_S));
        region_kill(EAST, RT_SIM_POWER_LOSS);
    }
    promote(standby, variant != 0 || step->number % 2, step);
    if (variant == 0 && !pairing.is_forked) region_start(site_of(!standby));
}

// THE COPY

static bool is_current(void) {
    return now_ns() - pairing.cut_ns < MILLISECONDS(2 * PAIR_INTERVAL_MS + TRANSFER_MS);
}

// So that nodes are deleted, too. A fault may keep it from doing so.
static void spare_topic_toggle(const struct step *step) {
    (void)step;
    if (rest(EAST, "DELETE", NULL, TOPIC_PATH "?force=true", SPARE_TOPIC) == 404)
        rest(EAST, "PUT", NULL, TOPIC_PATH, SPARE_TOPIC);
}

// The second cut shows that the first is applied. A server may take some seconds to come back.
static void compare(const struct step *step) {
    fail_back(step);
    all_repair();
    if (faults_end(EAST) + SECONDS(PAIR_RECOVERY_S) > now_ns()) cut_await();
    if (step->number % 2) spare_topic_toggle(step);
    copy_read(EAST);
    cut_await();
    awaited_ns = pairing.cut_ns;
    pair_await(has_newer_cut, PROGRESS_RULE, "no further cut completes");
    const bool is_calm =
        oracle_calm_ns(EAST) < pairing.cut_ns && oracle_calm_ns(WEST) < pairing.cut_ns;
    if (is_calm && !is_current()) rule_broken(PROGRESS_RULE, "the last cut is too old");
    copy_compare(WEST, "the standby has the primary's data");
    run.verdict->standby_reached[PAIR_COMPARED]++;
}

// Consumers go on, so that ledgers come and go that the standby has never seen.
static void outage(const struct step *step) {
    fail_back(step);
    all_repair();
    cut_await();
    if (step->number % 2)
        link_set(true);
    else
        region_kill(WEST, RT_SIM_POWER_LOSS);
    for (unsigned i = 0; i < 2; i++) {
        clients_work(step);
        for (enum audience a = ORDERED; has_trait(SURVIVORS) && !uses(MQTT) && a <= SHARED; a++)
            consumer_grant((struct audience_place){EAST, step->topic, a}, ALL_MESSAGES);
        time_pass(SECONDS(OUTAGE_S / 2));
        oracle_check_producers();
    }
    if (pin_exists(EAST)) rule_broken("a dead standby fills no bookie", "the pin is still there");
    step->number % 2 ? link_set(false) : region_start(WEST);
    oracle_fault(WEST, 0, now_ns() + SECONDS(PAIR_RECOVERY_S));
    run.verdict->standby_reached[PAIR_LONG_OUTAGE]++;
}

// The disks of the primary go back by some cuts. No client meets it afterwards, and it stays off.
static void roll_back(const struct step *step) {
    const struct step reset = {.act = act_find("reset the connections of clients")};
    fail_back(step);
    all_repair();
    oracle_fault(EAST, UNSTORED_ACKS_NS, now_ns() + SECONDS(PAIR_RECOVERY_S));
    region_disks(EAST, DISKS_BACK_UP);
    region_start(EAST);
    for (unsigned i = 0; i < 2; i++) {
        clients_work(step);
        cut_await();
    }
    pairing.bars_clients = true;
    oracle_fault(EAST, UNSTORED_ACKS_NS, now_ns() + SECONDS(2 * PAIR_RECOVERY_S));
    reset.act->run(&reset);
    region_disks(EAST, DISKS_RESTORE);
    time_pass(MILLISECONDS(TRANSFER_MS));
    const int64_t cut = pairing.cut_number;
    region_start(EAST);
    time_pass(SECONDS(PAIR_RECOVERY_S));
    if (pairing.cut_number != cut)
        rule_broken("a rolled-back primary overwrites nothing", "the standby has taken its cut");
    promote(site_of(WEST), true, step);
    region_kill(WEST, RT_SIM_KILL);
    run.verdict->standby_reached[PAIR_ROLLED_BACK]++;
}

const struct act pair_act_rows[] = {
    [PAIR_SWITCH_ROW] = {"switch", switch_over, .weight = 4, .is_usual = true},
    [PAIR_FAILOVER_ROW] = {"promote the standby", fail_over, .weight = 4, .is_usual = true,
                           .traits = SURVIVORS},
    [PAIR_FAILBACK_ROW] = {"let the former primary follow", fail_back_in_fault, .weight = 1},
    [PAIR_COMPARE_ROW] = {"compare the clusters", compare, .weight = 1},
    [PAIR_OUTAGE_ROW] = {"lose the standby for a long time", outage, .weight = 0},
    {"create or delete a spare topic", spare_topic_toggle, .weight = 1},
    {"cut the link", link_cut, .weight = 3, .repair = link_heal},
    {"reset the connections of the link", link_reset, .weight = 2, .repair = nothing_repair},
    {"fill the disk of a bookie", disk_fill, .weight = 2, .repair = disk_enlarge, .is_local = true,
     .hits_bookies = true}};
const unsigned pair_act_row_count = COUNT_OF(pair_act_rows);
const struct act pair_rollback_act = {.name = "roll the primary back, and promote",
                                      .run = roll_back};
const struct act pair_end_act = {.name = "let the standby catch up, and compare", .run = compare};
