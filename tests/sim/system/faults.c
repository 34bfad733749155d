// Faults. Each begins up to 20 ms after its step, so that it can hit the next one half-way, and is
// repaired after its duration. None of them excuses the loss of a message.
#include "tests/sim/system/clients.h"
#include "tests/sim/system/nng_clients.h"

enum { RECOVERY_S = 12 };  // sessions expire, and clients notice dead connections

static struct fault {
    struct step step;
    struct rt_sim_event begin, repair;
    uint64_t from_ns, until_ns;
    bool is_over;
} faults[STEPS_MAX];
static unsigned fault_count, separations, isolations[REGIONS];

// SERVERS

static void broker_kill(const struct step *step) {
    rt_sim_crash(region_broker(step->region, step->number), RT_SIM_KILL);
}

static void broker_stop(const struct step *step) {
    region_broker_stop(step->region, step->number);
}

static void broker_pause(const struct step *step) {
    rt_sim_pause(region_broker(step->region, step->number));
}

static void broker_resume(const struct step *step) {
    rt_sim_resume(region_broker(step->region, step->number));
}

static void proxy_kill(const struct step *step) {
    rt_sim_crash(region_proxy(step->region), step->number % 2 ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
}

static void proxy_start(const struct step *step) {
    rt_sim_start(region_proxy(step->region));
}

static void bookie_kill(const struct step *step) {
    rt_sim_crash(region_bookie(step->region, step->number), RT_SIM_POWER_LOSS);
}

static void metadata_kill(const struct step *step) {
    for (unsigned i = 0; i < region_member_count(); i++)
        rt_sim_crash(region_member(step->region, i), RT_SIM_POWER_LOSS);
}

static void power_cut(const struct step *step) {
    region_kill(step->region, RT_SIM_POWER_LOSS);
}

static void servers_start(const struct step *step) {
    region_start(step->region);
}

// nng has no keep-alive of its own. That of TCP ends its connections to the former brokers.
static void power_restore(const struct step *step) {
    region_start(step->region);
    nng_clients_disconnect(step->region);
}

// NETWORK

static void link_set(struct rt_sim_node *a, struct rt_sim_node *b, bool is_cut) {
    (is_cut ? rt_sim_cut : rt_sim_heal)(run.sim, a, b);
    (is_cut ? rt_sim_cut : rt_sim_heal)(run.sim, b, a);
}

static void metadata_links_set(const struct step *step, bool is_cut) {
    for (unsigned i = 0; i < region_member_count(); i++)
        link_set(region_broker(step->region, step->number), region_member(step->region, i), is_cut);
}

static void metadata_cut(const struct step *step) {
    metadata_links_set(step, true);
}

static void metadata_heal(const struct step *step) {
    metadata_links_set(step, false);
}

// The peer is the next broker, a bookie or the clients of MQTT, AMQP or RocketMQ.
static void peer_link_set(const struct step *step, bool is_cut) {
    struct rt_sim_node *broker = region_broker(step->region, step->number);
    unsigned kind = step->number / region_broker_choices() % 4;
    if (kind >= 2 && uses(TWO_BROKERS))
        return link_set(broker, region_broker(step->region, step->number + 1), is_cut);
    if (kind % 2) {
        if (run.mqtt_node) link_set(broker, run.mqtt_node, is_cut);
        if (run.amqp_node) link_set(broker, run.amqp_node, is_cut);
        if (run.rocketmq_node) link_set(broker, run.rocketmq_node, is_cut);
        return;
    }
    for (unsigned i = 0; i < region_bookie_count(step->region); i++)
        link_set(broker, region_bookie(step->region, i), is_cut);
}

static void peer_cut(const struct step *step) {
    peer_link_set(step, true);
}

static void peer_heal(const struct step *step) {
    peer_link_set(step, false);
}

static void brokers_reset(const struct step *step) {
    (step->number / region_broker_choices() % 2 ? rt_sim_half_open : rt_sim_reset_connections)(
        run.sim, region_broker(step->region, step->number),
        region_broker(step->region, step->number + 1));
}

static void connections_reset(const struct step *step) {
    if (step->region >= run.regions) return;  // a standby has no clients
    clients_disconnect(step->region);
    for (unsigned i = 0; i < region_broker_count(); i++) {
        struct rt_sim_node *broker = region_broker(step->region, i);
        if (run.mqtt_node) rt_sim_reset_connections(run.sim, run.mqtt_node, broker);
        if (run.amqp_node) rt_sim_reset_connections(run.sim, run.amqp_node, broker);
        if (run.rocketmq_node) rt_sim_reset_connections(run.sim, run.rocketmq_node, broker);
    }
}

static void nothing_repair(const struct step *step) {
    (void)step;
}

static void region_links_set(unsigned from, unsigned to) {
    bool is_cut = separations || isolations[from] || isolations[to];
    const unsigned count = region_broker_count();
    for (unsigned i = 0; i < count * count; i++)
        link_set(region_broker(from, i / count), region_broker(to, i), is_cut);
    for (unsigned i = 0; uses(PROXY) && i < count; i++)
        link_set(region_broker(from, i), region_proxy(to), is_cut);
}

static void regions_links_set(void) {
    for (unsigned from = 0; from < run.regions; from++) {
        for (unsigned to = region_next(from); to != from; to = region_next(to))
            region_links_set(from, to);
    }
}

void regions_separate(bool are_separate) {
    separations = are_separate ? separations + 1 : separations - 1;
    regions_links_set();
}

// Of three regions, two may stay connected.
static void outage_set(const struct step *step, bool is_cut) {
    if (run.regions < 3 || step->number % 4 == 0) return regions_separate(is_cut);
    isolations[step->region] = is_cut ? isolations[step->region] + 1 : isolations[step->region] - 1;
    regions_links_set();
}

static void regions_cut(const struct step *step) {
    outage_set(step, true);
}

static void regions_heal(const struct step *step) {
    outage_set(step, false);
}

static void regions_reset(const struct step *step) {
    unsigned from = run.regions > 2 ? step->region : EAST, to = region_next(from);
    struct rt_sim_node *other =
        uses(PROXY) ? region_proxy(to) : region_broker(to, step->number / region_broker_choices());
    rt_sim_reset_connections(run.sim, region_broker(from, step->number), other);
}

// THE OBJECT STORE

static void store_refuse(const struct step *step) {
    (void)step;
    run.has_refusing_store = true;
    store_set(STORE_REFUSES);
}

static void store_hang(const struct step *step) {
    (void)step;
    run.has_hanging_store = true;
    store_set(STORE_HANGS);
}

static void store_hide(const struct step *step) {
    (void)step;
    run.has_missing_objects = true;
    store_set(STORE_HIDES_OBJECTS);
}

static void store_repair(const struct step *step) {
    (void)step;
    store_set(STORE_WORKS);
}

const struct act fault_rows[] = {
    {"kill a broker", broker_kill, .weight = 3, .repair = servers_start, .is_local = true},
    {"restart a broker", broker_stop, .weight = 1, .repair = nothing_repair, .is_local = true},
    {"pause a broker", broker_pause, .weight = 1, .repair = broker_resume, .is_local = true},
    {"kill the proxy", proxy_kill, WITH(PROXY), .weight = 3, .repair = proxy_start,
     .is_local = true},
    {"a bookie loses power", bookie_kill, .weight = 1, .repair = servers_start, .is_local = true,
     .hits_bookies = true},
    {"the metadata lose power", metadata_kill, .weight = 1, .repair = servers_start,
     .is_local = true},
    {"the region loses power", power_cut, .weight = 1, .repair = power_restore, .is_local = true},
    {"cut a broker from the metadata", metadata_cut, .weight = 1, .repair = metadata_heal,
     .is_local = true},
    {"reset the connections of clients", connections_reset, .weight = 1, .repair = nothing_repair,
     .is_local = true},
    {"cut the regions apart", regions_cut, WITH(REPLICATION), .weight = 3, .repair = regions_heal},
    {"reset the connections between the regions", regions_reset, WITH(REPLICATION), .weight = 2,
     .repair = nothing_repair},
    {"the store refuses connections", store_refuse, WITH(OFFLOAD), .weight = 2,
     .repair = store_repair},
    {"the store hangs", store_hang, WITH(OFFLOAD), .weight = 2, .repair = store_repair},
    {"objects are missing", store_hide, WITH(OFFLOAD), .weight = 2, .repair = store_repair},
    {"cut a broker from a peer", peer_cut, WITH(LINKS), .weight = 3, .repair = peer_heal,
     .is_local = true, .hits_bookies = true},
    {"reset the connections between brokers", brokers_reset, WITH(LINKS) | WITH(TWO_BROKERS),
     .weight = 2, .repair = nothing_repair, .is_local = true},
};
const unsigned fault_row_count = COUNT_OF(fault_rows);

const struct act *fault_draw_local(struct rt_random *random, uint64_t features) {
    // The faults of links are the last rows, and do not change what other plans draw.
    unsigned count = fault_row_count;
    while (fault_rows[count - 1].needs & ~features & WITH(LINKS)) count--;
    for (;;) {
        const struct act *fault = &fault_rows[rt_random_below(random, count)];
        if (fault->is_local && !(fault->needs & ~features)) return fault;
    }
}

// THEIR TIMES

static void fault_repair(struct fault *fault) {
    if (fault->is_over) return;
    trace("REPAIR %s in %s", fault->step.act->name, region_names[fault->step.region]);
    fault->is_over = true;
    if (fault->until_ns > now_ns() && has_trait(STANDBY)) fault->until_ns = now_ns();
    fault->step.act->repair(&fault->step);
}

static void repair_run(struct rt_sim_event *event, struct rt_sim *sim) {
    (void)sim;
    fault_repair(rt_container_of(event, struct fault, repair));
}

static void begin_run(struct rt_sim_event *event, struct rt_sim *sim) {
    struct fault *fault = rt_container_of(event, struct fault, begin);
    trace("FAULT %s in %s", fault->step.act->name, region_names[fault->step.region]);
    fault->step.act->run(&fault->step);
    rt_sim_schedule(sim, &fault->repair, fault->until_ns - fault->from_ns);
}

void fault_begin(const struct step *step) {
    fault_begin_after(step, 0);
}

void fault_begin_after(const struct step *step, uint64_t delay_ns) {
    struct fault *fault = &faults[fault_count++];
    delay_ns += step->number % 3 ? 0 : step->number * 20 * RT_NS_PER_US;
    *fault = (struct fault){.step = *step,
                            .begin = {begin_run, "fault"},
                            .repair = {repair_run, "repair"},
                            .from_ns = now_ns() + delay_ns,
                            .until_ns = now_ns() + delay_ns + MILLISECONDS(step->duration_ms)};
    run.has_lost_server |= step->act->is_local && step->act->run != connections_reset;
    if (step->act->is_local)
        oracle_fault(step->region, UNSTORED_ACKS_NS, fault->until_ns + SECONDS(RECOVERY_S));
    if (step->act->run == regions_cut)
        disturbance_note(BETWEEN_REGIONS, fault->until_ns + SECONDS(RECOVERY_S), true);
    rt_sim_schedule(run.sim, &fault->begin, delay_ns);
}

void faults_await_begin(void) {
    for (const struct fault *fault = faults; fault < faults + fault_count; fault++) {
        if (fault->from_ns > now_ns()) time_pass_until(fault->from_ns + 1);
    }
}

void faults_await_repair(unsigned region) {
    for (const struct fault *fault = faults; fault < faults + fault_count; fault++) {
        if (!fault->is_over && fault->step.act->is_local && fault->step.region == region)
            time_pass_until(fault->until_ns + 1);
    }
    rest_insist(region, "GET", NULL, SPACE_PATH "/replication");
}

void faults_repair_all(void) {
    for (struct fault *fault = faults; fault < faults + fault_count; fault++) {
        time_pass_until(fault->from_ns + 1);
        fault_repair(fault);
    }
}

bool faults_hit_bookies_since(unsigned region, uint64_t time_ns) {
    for (const struct fault *fault = faults; fault < faults + fault_count; fault++) {
        if (fault->step.act->hits_bookies && fault->step.region == region &&
            fault->until_ns >= time_ns)
            return true;
    }
    return false;
}

uint64_t faults_end(unsigned region) {
    uint64_t end_ns = 0;
    for (const struct fault *fault = faults; fault < faults + fault_count; fault++) {
        if ((fault->step.region == region || !fault->step.act->is_local) &&
            fault->until_ns > end_ns)
            end_ns = fault->until_ns;
    }
    return end_ns;
}

void faults_swap_regions(void) {
    for (struct fault *fault = faults; fault < faults + fault_count; fault++)
        fault->step.region = !fault->step.region;
}

uint64_t regions_outage_end(void) {
    uint64_t end_ns = 0;
    for (const struct fault *fault = faults; fault < faults + fault_count; fault++) {
        if (!fault->is_over && fault->step.act->run == regions_cut && fault->until_ns > end_ns)
            end_ns = fault->until_ns;
    }
    return end_ns;
}
