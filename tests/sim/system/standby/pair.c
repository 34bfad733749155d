// The two clusters of a pair: their founding, their roles, and the way of clients to the primary.
#include "tests/sim/system/standby/pair.h"

#include <stdlib.h>
#include <string.h>

#include "broker/node/supervisor.h"
#include "broker/standby/pair_internal.h"
#include "runtime/stream.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/kafka/consumers.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/queues.h"
#include "tests/sim/system/kafka/producers.h"
#include "tests/sim/system/mqtt/survivors.h"

enum { ADMIN_PORT = 8080, CLOSED_PORT = 1, TRAVEL_MS = 200, CLOCKS_APART_S = 60 };

struct pairing pairing;
unsigned pair_planted_bugs;

static struct rt_sim_check watcher;
static struct sighting {
    enum standby_state state;
    int64_t epoch, cut;
} sightings[2][BROKERS_MAX];
static uint64_t clocks_ahead_ns[2];  // of the true time: the most of the site's brokers
static bool is_cut_after_stop;  // the primary had no open broker when the last cut was completed

const struct standby_role *pair_role(unsigned region) {
    return &pairing.roles[site_of(region)];
}

bool pair_has_open_broker(unsigned region) {
    for (unsigned i = 0; i < region_broker_count(); i++) {
        const struct broker_supervisor *supervisor = region_supervisor(region, i);
        if (supervisor && supervisor->node) return true;
    }
    return false;
}

// THE CLIENTS' ADDRESSES lead to the primary, as those of a load balancer do.

static bool is_of_broker(struct rt_loop *loop) {
    for (unsigned i = 0; i < 2 * BROKERS_MAX; i++) {
        const struct broker_supervisor *supervisor = region_supervisor(i % 2, i / 2);
        if (supervisor && supervisor->machine == rt_loop_machine(loop)) return true;
    }
    return false;
}

WRAPPED(rt_conn_dial);
void wrap_rt_conn_dial(struct rt_conn *conn, struct rt_loop *loop, const char *address,
                       const struct rt_conn_events *events,
                       const struct rt_stream_options *options) {
    static const char prefix[] = "tcp://x";
    const bool is_paired = run.plan && has_trait(STANDBY);
    char led[64];
    if (!is_paired || strncmp(address, prefix, strlen(prefix)) != 0 || is_of_broker(loop))
        return real_rt_conn_dial(conn, loop, address, events, options);
    const long port = strtol(strrchr(address, ':') + 1, NULL, 10);
    snprintf(led, sizeof(led), "tcp://%s:%ld",
             rt_sim_node_name(region_broker(EAST, (unsigned)(address[strlen(prefix)] - '1'))),
             pairing.bars_clients ? CLOSED_PORT : port);
    real_rt_conn_dial(conn, loop, port == ADMIN_PORT ? address : led, events, options);
}

static void primary_excuse(void) {
    oracle_fault(EAST, UNSTORED_ACKS_NS, now_ns() + SECONDS(PAIR_RECOVERY_S + 1));
}

// The faults of the former standby now concern clients.
static void sites_swap(void) {
    const uint64_t end_ns = faults_end(WEST) + SECONDS(PAIR_RECOVERY_S);
    trace("CLIENTS MOVE to %s", region_names[site_of(WEST)]);
    run.are_sites_swapped = !run.are_sites_swapped;
    run.has_lost_server = true;
    faults_swap_regions();
    primary_excuse();
    if (end_ns > now_ns()) oracle_fault(EAST, 0, end_ns);
}

static bool awaited[MESSAGES_MAX];  // at the last promotion

bool pair_was_awaited(const struct message *message) {
    return awaited[message - messages];
}

static void awaited_note(void) {
    oracle_limits_apply();
    for (const struct message *m = messages; m < messages + message_count; m++) {
        const struct audience_place place = {EAST, m->topic, ORDERED};
        const struct fate *fate = &m->in[EAST].fates[ORDERED];
        awaited[m - messages] = oracle_must_have(m, EAST) && !fate->has_come && !fate->is_excused &&
                                !oracle_is_lenient(m, place) && !queue_excuses(m, place);
    }
}

// The oracle hears of the cut when the last answers of the former primary have arrived.
void pair_clients_move(void) {
    const struct step reset = {.act = act_find("reset the connections of clients")};
    pairing.bars_clients = true;
    for (unsigned i = 0; i < 2; i++) {
        reset.act->run(&reset);
        time_pass(MILLISECONDS(TRAVEL_MS / 2));
    }
    trace("the cut is at %llu ms", (unsigned long long)(pairing.cut_ns / RT_NS_PER_MS));
    for (const struct message *m = messages; m < messages + message_count; m++)
        run.verdict->standby_reached[PAIR_FORKED_MESSAGE] += m->confirmed_ns > pairing.cut_ns;
    awaited_note();
    oracle_cut(EAST, pairing.cut_ns);
    oracle_restore(EAST);
    offsets_back_up(EAST, pairing.cut_ns);
    offsets_restore(EAST);
    store_disown();
    survivors_cut(pairing.cut_ns);
    for (unsigned t = 0; t < TOPICS; t++) {
        kafka_producers_outlive(EAST, t);
        kafka_members_outlive(EAST, t);
    }
    sites_swap();
    pairing.bars_clients = pairing.is_promoted = pairing.may_promote = pairing.may_switch = false;
    pairing.is_forked = pair_role(WEST)->state != STANDBY_FOLLOWING;
    run.verdict->standby_reached[PAIR_PROMOTED]++;
}

// WATCHING THE ROLES

// A broker that has lost its session may be open without knowing it. The oracle finds what it
// confirms.
static void switch_note(void) {
    const bool was_faultless =
        !faults_end(EAST) || faults_end(EAST) + SECONDS(PAIR_RECOVERY_S) < now_ns();
    if (!pairing.may_switch) rule_broken("only operators change roles", "the standby takes over");
    if (was_faultless && (pair_has_open_broker(EAST) || !is_cut_after_stop))
        rule_broken("one cluster serves during a switch", "a broker has outlasted the last cut");
    if (pair_role(EAST)->state != STANDBY_FOLLOWING && was_faultless)
        rule_broken("one cluster serves during a switch", "the former primary is %s",
                    standby_state_name(pair_role(EAST)->state));
    pairing.may_switch = false;
    run.verdict->standby_reached[PAIR_SWITCHED]++;
    sites_swap();
}

static void role_note(unsigned site, const struct standby_role *role) {
    struct standby_role *known = &pairing.roles[site];
    const bool is_behind = role->state == STANDBY_PROMOTING && known->state == STANDBY_PRIMARY;
    if (role->epoch < known->epoch + is_behind) return;  // of a former leader
    if (role->state != known->state)
        trace("%s is %s", region_names[site], standby_state_name(role->state));
    *known = *role;
    if (site == site_of(EAST) || pairing.is_promoted) return;
    pairing.is_forked &= role->state != STANDBY_FOLLOWING;
    if (pairing.is_forked) return;
    if (role->complete.number > pairing.cut_number) {
        pairing.cut_number = role->complete.number;
        pairing.cut_ns = MILLISECONDS(role->complete.wall_ms) - clocks_ahead_ns[!site];
        is_cut_after_stop = !pair_has_open_broker(EAST);
        pairing.completed_ns = now_ns();
        oracle_txns_back_up();
    }
    if (role->state != STANDBY_PROMOTING && role->state != STANDBY_PRIMARY) return;
    if (role->epoch < pair_role(EAST)->epoch + (pair_role(EAST)->state != STANDBY_FOLLOWING))
        return;
    if (!role->is_forced) return switch_note();
    if (!pairing.may_promote) rule_broken("only operators change roles", "the standby is promoted");
    pairing.is_promoted = true;
}

// Returns whether the broker waits for an answer of the partner.
static bool broker_watch(unsigned site, unsigned number) {
    const struct broker_supervisor *supervisor = region_supervisor(site_of(site), number);
    const struct standby_pair *own = supervisor ? supervisor->pair : NULL;
    struct sighting *seen = &sightings[site][number];
    if (!own || !own->leads) {
        *seen = (struct sighting){.state = STANDBY_UNPAIRED};
        return own && own->stored.state == STANDBY_PRIMARY && !own->is_cleared;
    }
    const struct standby_role *role = &own->stored;
    if (seen->state != role->state || seen->epoch != role->epoch ||
        seen->cut != role->complete.number) {
        const uint64_t ahead_ns = rt_machine_wall_ns(supervisor->machine) - now_ns();
        if (ahead_ns > clocks_ahead_ns[site]) clocks_ahead_ns[site] = ahead_ns;
        *seen = (struct sighting){role->state, role->epoch, role->complete.number};
        role_note(site, role);
    }
    return role->state == STANDBY_PRIMARY && !own->is_cleared;
}

// A broker can read the new role, and close, before the leader has the answer to its write.
static bool has_stopping_broker(void) {
    for (unsigned i = 0; pairing.may_switch && i < region_broker_count(); i++) {
        const struct broker_supervisor *supervisor = region_supervisor(EAST, i);
        if (supervisor && supervisor->pair && supervisor->pair->stored.state == STANDBY_STOPPING)
            return true;
    }
    return false;
}

// Clients wait during a change of roles, and for brokers that start and cannot reach the standby.
static void watcher_check(struct rt_sim_check *check, struct rt_sim *sim) {
    const unsigned count = region_broker_count();
    bool waits = false;
    (void)check;
    (void)sim;
    for (unsigned i = 0; i < count; i++) {
        waits |= broker_watch(site_of(EAST), i);
        broker_watch(site_of(WEST), i);
    }
    const enum standby_state state = pair_role(EAST)->state;
    const bool is_changing = pairing.is_promoted || has_stopping_broker() ||
                             (state != STANDBY_PRIMARY && state != STANDBY_UNPAIRED);
    if (!(is_changing || waits) || oracle_calm_ns(EAST) >= now_ns() + SECONDS(PAIR_RECOVERY_S))
        return;
    if (is_changing || faults_end(WEST) + SECONDS(PAIR_RECOVERY_S) > now_ns()) primary_excuse();
}

void pair_await(bool (*condition)(void), const char *rule, const char *what) {
    for (uint64_t began_ns = now_ns(); !condition(); time_pass(MILLISECONDS(20))) {
        if (!recovery_is_overdue(OF_ADMIN_CALLS, began_ns)) continue;
        char standby[300];
        pair_ask(site_of(WEST), "status", NULL);
        snprintf(standby, sizeof(standby), "%s, %s", standby_state_name(pair_role(WEST)->state),
                 rt_json_text_of(rest_json(NULL), "problem"));
        pair_ask(site_of(EAST), "status", NULL);
        rule_overdue(rule, "%s. The standby: %s. The primary: %s, %.250s", what, standby,
                     standby_state_name(pair_role(EAST)->state),
                     rt_json_text_of(rest_json(NULL), "problem"));
    }
}

// THE OPERATOR

const char *pair_token_header(void) {
    static char header[160];
    struct backup_key key;
    if (!header[0] && !backup_key_parse(RT_BYTES_LITERAL(KEY_TEXT), &key, NULL)) {
        const struct standby_tokens tokens = standby_tokens_of(&key);
        snprintf(header, sizeof(header), STANDBY_TOKEN_HEADER ": %s\r\n", tokens.request);
    }
    return header;
}

int pair_ask(unsigned site, const char *route, const char *body) {
    return rest(site_of(site), body ? "POST" : "GET", body, STANDBY_ROUTES "%s", route);
}

int pair_insist(unsigned site, const char *route, const char *body) {
    for (uint64_t began_ns = now_ns();; time_pass(MILLISECONDS(100) + (now_ns() - began_ns) / 8)) {
        const int status = pair_ask(site, route, body);
        const uint64_t end_ns = faults_end(site_of(site));
        if (status == 200 || status == 409) return status;
        if ((status && status != 503) ||
            recovery_is_overdue(OF_ADMIN_CALLS, end_ns > began_ns ? end_ns : began_ns))
            rule_overdue("operators get answers", "%s answers %d %.300s", route, status,
                         rest_text());
    }
}

static void url_print(unsigned region, char *url, size_t size) {
    size_t at = 0;
    for (unsigned i = 0; i < region_broker_count(); i++) {
        if (i && region_broker(region, i) == region_broker(region, 0)) break;
        at += (size_t)snprintf(url + at, size - at, "%s%s:%d", i ? "," : "http://",
                               rt_sim_node_name(region_broker(region, i)), ADMIN_PORT);
    }
}

int pair_join(bool discards) {
    char primary[96], standby[96], body[280];
    url_print(EAST, primary, sizeof(primary));
    url_print(WEST, standby, sizeof(standby));
    snprintf(body, sizeof(body), "{\"activeUrl\":\"%s\",\"url\":\"%s\",\"discard\":%s}", primary,
             standby, discards ? "true" : "false");
    return pair_insist(site_of(WEST), "pair", body);
}

// FOUNDING

int pair_flags_add(unsigned site, const char **flags) {
    flags[0] = "--geminga.standbyKeyFile=" KEY_FILE;
    flags[1] = site == EAST ? "--geminga.regionName=east" : "--geminga.regionName=west";
    flags[2] = site == EAST ? "--geminga.startAsStandby=false" : "--geminga.startAsStandby=true";
    return 3;
}

static bool are_clocks_apart(void) {
    return has_trait(STANDBY) && run.plan->seed % 5 < 2;
}

unsigned pair_deadline_shift_ms(void) {
    const bool has_deadlines =
        uses(DELAYS) || uses(TIME_TO_LIVE) || uses(QUEUES) || has_trait(ROCKETMQ);
    return has_deadlines && are_clocks_apart() ? CLOCKS_APART_S * 1000 : 0;
}

unsigned pair_clock_jump_ms(void) {
    return are_clocks_apart() && run.verdict->standby_reached[PAIR_SWITCHED] ? CLOCKS_APART_S * 1000
                                                                             : 0;
}

void pair_create(void) {
    region_create(WEST);
    if (are_clocks_apart())
        region_clocks_jump((unsigned)(run.plan->seed % 5), SECONDS(CLOCKS_APART_S));
    watcher.check = watcher_check;
    rt_sim_add_check(run.sim, &watcher);
}

void pair_found(void) {
    rest_insist(EAST, "PUT", NULL, TOPIC_PATH, SPARE_TOPIC);
    region_found(WEST);
    if (pair_join(false) != 200) rule_broken("a standby can be set up", "%.400s", rest_text());
}
