// What applications and operators do. An act tells the oracle what its answer promises or excuses.
// It must be possible at any time, since shrinking removes the steps before it.
#include <string.h>

#include "tests/sim/system/amqp/acts.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/fetchers.h"
#include "tests/sim/system/halves.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/kafka/consumers.h"
#include "tests/sim/system/kafka/offsets.h"
#include "tests/sim/system/kafka/producers.h"
#include "tests/sim/system/last_values.h"
#include "tests/sim/system/machines.h"
#include "tests/sim/system/mqtt/acts.h"
#include "tests/sim/system/nng_clients.h"
#include "tests/sim/system/nng_one_way.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/together/together.h"
#include "tests/sim/system/undeletion/undeletion.h"

enum { OUTAGE_NOTICED_S = 25, ACK_TRAVEL_MS = 200, RECOVERY_S = 10 };

// A backup is of no use after a change of the topics or the servers.
static bool has_backup[REGIONS];
static bool is_in_bucket[REGIONS];  // or else a copy of the disks

// A durable subscription, among the first `count` kinds.
static struct audience_place subscription_choose(const struct step *step, unsigned count) {
    struct audience_place place = {step->region, step->topic,
                                   (enum audience)(step->number % count)};
    if (!audience_exists(place)) place.audience = step->number / count % 2 ? SHARED : ORDERED;
    return place.audience == ROAMING ? roamer_place(step->topic) : place;
}

static const char *partition_choose(const struct step *step) {
    return partition_name(step->topic, step->number % partition_count(step->topic));
}

bool backup_exists(unsigned region) {
    return has_backup[region];
}

void backup_forget(unsigned region) {
    has_backup[region] = false;
}

void clients_disturb(unsigned region) {
    oracle_disturb(region, MILLISECONDS(ACK_TRAVEL_MS), now_ns() + SECONDS(1));
}

// APPLICATIONS

static void publish(const struct step *step) {
    producer_publish(step->region, step->topic, step->number, false);
}

// As a dead letter policy does.
static void forward(const struct step *step) {
    producer_publish(step->region, step->topic, step->number, true);
}

static void consume(const struct step *step) {
    unsigned count = step->number / 10 % 3 ? 1 + step->number / 30 : ALL_MESSAGES;
    consumer_grant(subscription_choose(step, LEASING), count);
}

static void consume_everywhere(const struct step *step) {
    for (enum audience a = ORDERED; a < READER; a++) {
        struct audience_place place = {step->region, step->topic, a};
        if (a == ROAMING) place = roamer_place(step->topic);
        if (audience_exists(place)) consumer_grant(place, ALL_MESSAGES);
    }
}

static void consumer_kill(const struct step *step) {
    consumer_stop(subscription_choose(step, LEASING));
}

static void producer_kill(const struct step *step) {
    producer_stop(step->region, step->topic);
}

static void consumer_move(const struct step *step) {
    roamer_move(step->topic);
    consumer_grant(roamer_place(step->topic), step->number % 20);
}

static void schema_change(const struct step *step) {
    producer_change_schema(step->region, step->topic, step->number % SCHEMA_COUNT);
    publish(step);
}

static void transact(const struct step *step) {
    worker_transact(step->region, step->topic, step->number);
}

static void publish_by_nng(const struct step *step) {
    nng_producer_publish(step->region, step->topic, step->number);
}

static void consume_by_nng(const struct step *step) {
    unsigned count = step->number % 3 ? 1 + step->number / 30 : ALL_MESSAGES;
    nng_consumer_grant(step->region, step->topic, count);
}

static void consumer_kill_nng(const struct step *step) {
    nng_consumer_kill(step->region, step->topic);
}

static void push(const struct step *step) {
    nng_push(step->region, step->topic, step->number);
}

static void listen_by_nng(const struct step *step) {
    if (step->number % 8 == 0) nng_listener_kill(step->region, step->topic);
    nng_listen(step->region, step->topic);
}

static struct audience_place fetcher_choose(const struct step *step) {
    bool is_compacted = uses(COMPACTION) && step->number % 2;
    return (struct audience_place){step->region, step->topic,
                                   is_compacted ? TABLE_FETCHER : FETCHER};
}

static void fetch(const struct step *step) {
    fetcher_grant(fetcher_choose(step),
                  step->number / 2 % 3 ? 1 + step->number / 100 : ALL_MESSAGES);
}

static void fetches_abandon(const struct step *step) {
    fetcher_stop(fetcher_choose(step));
}

static void fetch_anew(const struct step *step) {
    fetcher_rewind(fetcher_choose(step));
    oracle_reset(fetcher_choose(step), true);
    fetch(step);
}

static void machines_use(const struct step *step) {
    machines_call(step->region, step->number);
}

static void machines_unload(const struct step *step) {
    rest(step->region, "PUT", NULL, MACHINES_PATH "/unload");
}

static void machines_compact(const struct step *step) {
    rest(step->region, "PUT", NULL, MACHINES_PATH "/compaction");
}

// QUEUES

static void consume_shared(const struct step *step) {
    consumer_grant((struct audience_place){step->region, step->topic, SHARED},
                   step->number % 5 ? 1 + step->number / 25 : ALL_MESSAGES);
}

static void second_consumer_kill(const struct step *step) {
    second_consumer_stop((struct audience_place){step->region, step->topic, SHARED});
}

static void dead_letters_read(const struct step *step) {
    consumer_grant((struct audience_place){step->region, step->topic, DEAD_LETTERS},
                   1 + step->number % 5);
}

static void prepare(const struct step *step) {
    halves_prepare(step->region, step->topic, step->number);
}

static void checks_answer(const struct step *step) {
    halves_answer_checks(step->region, step->topic);
}

static void halves_kill(const struct step *step) {
    halves_stop(step->region, step->topic);
}

static void staging_unload(const struct step *step) {
    clients_disturb(step->region);
    halves_unload(step->region, step->topic);
}

// TOPICS AND SUBSCRIPTIONS

static void unload(const struct step *step) {
    bool has_shadow =
        audience_exists((struct audience_place){step->region, step->topic, SHADOWING});
    clients_disturb(step->region);
    if (step->number % 4 == 0)
        rest(step->region, "PUT", NULL, SPACE_PATH "/unload");
    else
        rest(step->region, "PUT", NULL, TOPIC_PATH "/unload",
             has_shadow && step->number % 4 == 1 ? shadow_name : topic_names[step->topic]);
}

static void reset(const struct step *step) {
    struct audience_place place = subscription_choose(step, ROAMING);
    consumer_stop(place);
    int status = rest(step->region, "POST", NULL, TOPIC_PATH "/subscription/%s/resetcursor/1",
                      topic_names[step->topic], audience_rows[place.audience].name);
    oracle_reset(place, status / 100 == 2);
}

static void skip(const struct step *step) {
    struct audience_place place = subscription_choose(step, ROAMING);
    uint64_t asked_ns = now_ns();
    consumer_stop(place);
    int status = rest(step->region, "POST", NULL, TOPIC_PATH "/subscription/%s/skip_all",
                      topic_names[step->topic], audience_rows[place.audience].name);
    oracle_skip(place, asked_ns, status / 100 == 2);
}

static void compact(const struct step *step) {
    rest(step->region, "PUT", NULL, TOPIC_PATH "/compaction", topic_names[step->topic]);
}

static void offload(const struct step *step) {
    offload_request(step->region, partition_choose(step));
}

// Only a deletion by force may take messages from the other region.
static void topic_recreate(const struct step *step) {
    unsigned region = step->region, topic = step->topic;
    const char *name = topic_names[topic], *kind = run.partitions[topic] ? "/partitions" : "";
    bool forces = step->number % 2;
    if (audience_exists((struct audience_place){region, topic, SHADOWING})) return;
    if (has_guests() && region == EAST && topic == 0) return;
    faults_await_repair(region);
    clients_stop(region, topic);
    time_pass(MILLISECONDS(10));
    clients_disturb(region);
    if (!forces) {
        int status = rest(region, "DELETE", NULL, TOPIC_PATH "%s", name, kind);
        if (status / 100 == 4 && !run.partitions[topic]) return;
        forces = status / 100 != 2;
    }
    if (forces) rest_insist(region, "DELETE", NULL, TOPIC_PATH "%s?force=true", name, kind);
    has_backup[region] = false;
    topic_prepare(region, topic);
    oracle_log_replaced(region, topic, forces);
    fetchers_rewind(region, topic);
    offsets_forget(region, topic);
}

// The call is made in one region. Clients see new partitions when they start.
static void partitions_add(const struct step *step) {
    unsigned topic = run.partitions[0] ? 0 : 1;
    char count[16];
    if (run.partitions[topic] == PARTITIONS_MAX || (uses(SHADOWS) && topic == 0)) return;
    time_pass_until(regions_outage_end() + SECONDS(1));
    for (unsigned r = 0; r < run.regions; r++) faults_await_repair(r);
    snprintf(count, sizeof(count), "%u", ++run.partitions[topic]);
    rest_insist(step->region, "POST", count, TOPIC_PATH "/partitions", topic_names[topic]);
    run.grown_ns = now_ns();
    for (unsigned r = 0; r < run.regions; r++) {
        clients_stop(r, topic);
        has_backup[r] = false;
    }
}

// POLICIES. The oracle hears of a limit before it is set, and of its end after brokers have.

static void limit_call(unsigned region, const char *method, const char *body, const char *policy) {
    if (!uses(TOGETHER)) return rest_insist(region, method, body, SPACE_PATH "/%s", policy);
    for (unsigned t = 0; t < TOPICS; t++)
        rest_insist(region, method, body, TOPIC_PATH "/%s", topic_names[t], policy);
}

static void ttl_set(const struct step *step) {
    struct limits limits = oracle_limits(step->region);
    limits.ttl_s = 3;
    oracle_limit(step->region, limits);
    has_backup[step->region] = false;
    limit_call(step->region, "POST", "3",
               uses(TOGETHER) ? "messageTTL?messageTTL=3" : "messageTTL");
}

static void quota_set(const struct step *step) {
    static const char *const policies[] = {"consumer_backlog_eviction", "producer_request_hold",
                                           "producer_exception"};
    struct limits limits = oracle_limits(step->region);
    char body[96];
    limits.evicts |= step->number % 3 == 0;
    limits.refuses |= step->number % 3 != 0;
    oracle_limit(step->region, limits);
    has_backup[step->region] = false;
    snprintf(body, sizeof(body), "{\"limitSize\":%d,\"policy\":\"%s\"}", BACKLOG_QUOTA_BYTES,
             policies[step->number % 3]);
    limit_call(step->region, "POST", body, "backlogQuota");
}

void limits_lift(unsigned region) {
    struct limits limits = oracle_limits(region);
    if (!limits.ttl_s && !limits.evicts && !limits.refuses) return;
    faults_await_repair(region);
    limit_call(region, "DELETE", NULL, "messageTTL");
    limit_call(region, "DELETE", NULL, "backlogQuota");
    time_pass(SECONDS(2));
    oracle_limit(region, (struct limits){.ttl_s = 0});
}

static void limits_remove(const struct step *step) {
    limits_lift(step->region);
}

// Only the producers of Pulsar have schemas, so this is not done with others.
static void schemas_enforce(const struct step *step) {
    if (uses(NNG) || uses(KAFKA) || uses(TOGETHER)) return;
    rest_insist(step->region, "POST", "true", SPACE_PATH "/schemaValidationEnforced");
}

static void store_change(const struct step *step) {
    store_choose(step->region, step->number % 2);
}

// While the other region is away, the statistics say that replication stands, and why.
static void outage_inspect(const struct step *step) {
    unsigned region = step->region, other = region_next(region), first = message_count;
    if (run.regions > 2 || regions_outage_end() < now_ns() + SECONDS(OUTAGE_NOTICED_S + 1)) return;
    faults_await_begin();
    publish(step);
    time_pass(SECONDS(OUTAGE_NOTICED_S));
    const struct message *message = &messages[first];
    if (first == message_count || !oracle_must_have(message, other) || uses(TIME_TO_LIVE) ||
        uses(QUOTAS) || oracle_calm_ns(region) > message->queued_ns)
        return;
    unsigned partition = message->partition < 0 ? 0 : (unsigned)message->partition;
    rest(region, "GET", NULL, TOPIC_PATH "/stats", partition_name(step->topic, partition));
    json_t *view = rest_json("replication", region_names[other], NULL);
    if (!json_object_get(view, "heldUpBy"))
        rule_broken("a standstill has a reason", "%s has been away for %u s: %.500s",
                    region_names[other], OUTAGE_NOTICED_S, view ? json_dumps(view, 0) : "nothing");
}

// SERVERS

static void bookie_drain(const struct step *step) {
    char address[48];
    unsigned ensemble_size = 1U + has_trait(PRODUCTION) + has_trait(THREE_REPLICAS);
    if (region_bookie_count(step->region) <= ensemble_size) return;
    faults_await_repair(step->region);
    struct rt_sim_node *bookie = region_bookie(step->region, step->number);
    snprintf(address, sizeof(address), "%s:3181", rt_sim_node_name(bookie));
    has_backup[step->region] = false;
    if (!run.first_drain_ns[step->region]) run.first_drain_ns[step->region] = now_ns();
    if (tool_drain(step->region, address)) region_bookie_retire(step->region, bookie);
}

static void region_halt(unsigned region, enum disk_job job) {
    faults_await_repair(region);
    for (unsigned t = 0; job != DISKS_BACK_UP && t < TOPICS; t++) {
        clients_stop(region, t);
        fetchers_rewind(region, t);
        offsets_forget(region, t);
    }
    oracle_fault(region, UNSTORED_ACKS_NS, now_ns() + SECONDS(RECOVERY_S));
    run.has_lost_server |= job != DISKS_ERASE;
    region_disks(region, job);
}

// Clients and faults go on. What was confirmed before the backup began has to be in it.
void back_up_running(const struct step *step) {
    if (uses(OTHER_STORES)) return;
    limits_lift(step->region);
    oracle_back_up(step->region);
    offsets_back_up(step->region, now_ns());
    machines_back_up(step->region);
    last_values_back_up(step->region);
    has_backup[step->region] = backup_take(step->region);
    is_in_bucket[step->region] = true;
    oracle_backup_ends(step->region);
}

static void back_up(const struct step *step) {
    if (step->number % 2 && !uses(OTHER_STORES)) return back_up_running(step);
    is_in_bucket[step->region] = false;
    limits_lift(step->region);
    region_halt(step->region, DISKS_BACK_UP);
    oracle_back_up(step->region);
    machines_back_up(step->region);
    last_values_back_up(step->region);
    store_back_up(step->region);
    has_backup[step->region] = true;
    region_start(step->region);
}

static void halted_restore(unsigned region, unsigned number) {
    run.has_lost_server = true;
    oracle_restore(region);
    machines_restore(region);
    last_values_restore(region);
    amqp_loss_note(region);
    if (!is_in_bucket[region]) return store_restore(region);
    store_disown();
    backup_restore(region, number);
}

void restore_disks(unsigned region, unsigned number) {
    region_halt(region, is_in_bucket[region] ? DISKS_ERASE : DISKS_RESTORE);
    halted_restore(region, number);
}

void restore_start(unsigned region) {
    oracle_fault(region, 0, now_ns() + SECONDS(RECOVERY_S));
    region_start(region);
}

void restore_adopt(unsigned region) {
    rest_insist(region, "POST", NULL, "/admin/v2/restore/adopt?force=true");
}

void restore(const struct step *step) {
    if (!has_backup[step->region] || !region_may_lose_data(step->region)) return back_up(step);
    restore_disks(step->region, step->number);
    restore_start(step->region);
    restore_adopt(step->region);
}

// The oracle hears of the restore when the last answers of the lost servers have arrived.
void restore_beside_clients(const struct step *step) {
    const unsigned region = step->region;
    if (!has_backup[region]) return back_up_running(step);
    faults_await_repair(region);
    oracle_fault(region, UNSTORED_ACKS_NS, now_ns() + SECONDS(RECOVERY_S));
    region_disks(region, DISKS_ERASE);
    time_pass(MILLISECONDS(ACK_TRAVEL_MS));
    halted_restore(region, step->number);
    offsets_restore(region);
    for (unsigned t = 0; t < TOPICS; t++) {
        kafka_producers_outlive(region, t);
        kafka_members_outlive(region, t);
    }
    restore_start(region);
    restore_adopt(region);
}

static void region_reinstall(unsigned region) {
    region_halt(region, DISKS_ERASE);
    for (unsigned t = 0; t < TOPICS; t++) oracle_log_replaced(region, t, true);
    oracle_limit(region, (struct limits){.ttl_s = 0});
    machines_erase(region);
    last_values_erase(region);
    amqp_loss_note(region);
    store_disown();
    has_backup[region] = false;
    regions_separate(true);
    region_found(region);
    space_prepare(region);
    for (unsigned t = 0; t < TOPICS; t++) topic_prepare(region, t);
    if (uses(MQTT)) mqtt_data_topic_create(region);
    regions_separate(false);
}

static void reinstall(const struct step *step) {
    if (region_may_lose_data(step->region) && !(uses(TOGETHER) && step->region == EAST))
        region_reinstall(step->region);
}

const struct act act_rows[] = {
    {"publish", publish, .weight = 12, .is_usual = true},
    {"publish with received properties", forward, WITH(REPLICATION), .weight = 3},
    {"consume", consume, .weight = 6, .is_usual = true},
    {"consume all on every subscription", consume_everywhere, .weight = 2},
    {"kill a consumer", consumer_kill, .weight = 2},
    {"kill a producer", producer_kill, .weight = 1},
    {"move the consumer to the other region", consumer_move, WITH(REPLICATED_SUBSCRIPTIONS),
     .weight = 2, .is_usual = true},
    {"publish with another schema", schema_change, WITH(SCHEMAS), .weight = 2},
    {"work in a transaction", transact, WITH(TRANSACTIONS), .weight = 8, .is_usual = true},
    {"publish by nng", publish_by_nng, WITH(NNG), .weight = 8, .is_usual = true},
    {"consume by nng", consume_by_nng, WITH(NNG), .weight = 5, .is_usual = true},
    {"kill a consumer of nng", consumer_kill_nng, WITH(NNG), .weight = 2},
    {"push by nng", push, WITH(NNG_PUSH), .weight = 6, .is_usual = true},
    {"listen by nng", listen_by_nng, WITH(NNG_SUB), .weight = 4, .is_usual = true},
    {"fetch", fetch, WITH(FETCHES), .weight = 6, .is_usual = true},
    {"abandon fetches", fetches_abandon, WITH(FETCHES), .weight = 1},
    {"fetch from the beginning", fetch_anew, WITH(FETCHES), .weight = 2},
    {"call state machines", machines_use, WITH(MACHINES), .weight = 10, .is_usual = true},
    {"unload the state machines", machines_unload, WITH(MACHINES), .weight = 2},
    {"compact the log of the state machines", machines_compact, WITH(MACHINES), .weight = 2},
    {"unload", unload, .weight = 4},
    {"reset a subscription", reset, .weight = 3},
    {"skip a backlog", skip, .weight = 1},
    {"compact", compact, WITH(COMPACTION), .weight = 4, .is_usual = true},
    {"write a last value", last_value_write, WITH(COMPACTION) | WITH(REPLICATION), .weight = 10},
    {"compact the last values", last_values_compact, WITH(COMPACTION) | WITH(REPLICATION),
     .weight = 3},
    {"offload", offload, WITH(OFFLOAD), .weight = 2},
    {"delete the topic and create it again", topic_recreate, .weight = 1},
    {"delete the topic and bring it back", topic_undelete, .weight = 2},
    {"add a partition", partitions_add, WITH(PARTITIONS), .weight = 1},
    {"set a time to live", ttl_set, WITH(TIME_TO_LIVE), .weight = 2, .is_usual = true},
    {"set a backlog quota", quota_set, WITH(QUOTAS), .weight = 2, .is_usual = true},
    {"remove time to live and quota", limits_remove, .weight = 1},
    {"enforce schemas", schemas_enforce, WITH(SCHEMAS), .weight = 1},
    {"change the object store", store_change, WITH(OFFLOAD), .weight = 2, .is_general = true},
    {"look at the statistics during an outage", outage_inspect, WITH(REPLICATION), .weight = 2},
    {"drain a bookie and switch it off", bookie_drain, WITH(SPARE_BOOKIES), .weight = 2,
     .is_usual = true, .is_general = true},
    {"make a backup, or restore the one that exists", restore, .weight = 1},
    {"install the region anew", reinstall, WITH(REPLICATION), .weight = 1},
    {"publish by Kafka", publish_by_kafka, WITH(KAFKA), .weight = 12, .is_usual = true},
    {"work in a transaction of Kafka", transact_by_kafka, WITH(KAFKA_TRANSACTIONS), .weight = 12,
     .is_usual = true},
    {"consume by Kafka", consume_by_kafka, WITH(KAFKA), .weight = 8, .is_usual = true},
    {"consume in a share group", consume_by_share_group, WITH(KAFKA_SHARES), .weight = 6,
     .is_usual = true},
    {"interrupt requests of Kafka by a fault", kafka_requests_interrupt, WITH(KAFKA), .weight = 5},
    {"kill a client of Kafka", kafka_client_kill, WITH(KAFKA), .weight = 4},
    {"unload Kafka's coordinators", kafka_coordinators_unload, WITH(KAFKA), .weight = 4},
    {"compact the logs of Kafka's coordinators", kafka_coordinators_compact, WITH(KAFKA),
     .weight = 2},
    {"consume from the Shared subscription", consume_shared, WITH(QUEUES), .weight = 6,
     .is_usual = true},
    {"kill the second consumer", second_consumer_kill, WITH(SORTING), .weight = 2},
    {"read dead letters", dead_letters_read, WITH(RETRIES), .weight = 2},
    {"prepare half messages", prepare, WITH(HALVES), .weight = 8, .is_usual = true},
    {"answer checks", checks_answer, WITH(HALVES), .weight = 3},
    {"kill the applications with half messages", halves_kill, WITH(HALVES), .weight = 2},
    {"unload the half messages", staging_unload, WITH(HALVES), .weight = 2},
    {"trace a message", trace_inspect, WITH(TRACE), .weight = 4, .is_usual = true},
    {"send dead letters back", dead_letters_send_back, WITH(RETRIES), .weight = 4},
    {"send expired messages back", dead_letters_send_back, WITH(EXPIRED_LETTERS), .weight = 2},
    {"change a filter", filter_change, WITH(CHANGES) | WITH(FILTERS), .weight = 4,
     .is_usual = true},
    {"switch retries off or on", retries_switch, WITH(CHANGES) | WITH(RETRIES), .weight = 3,
     .is_usual = true},
    {"switch priorities off or on", priorities_switch, WITH(CHANGES) | WITH(PRIORITIES),
     .weight = 3, .is_usual = true},
    {"switch trace and index off or on", trace_switch, WITH(CHANGES) | WITH(TRACE), .weight = 2,
     .is_usual = true},
    {"switch splitting off or on", split_switch, WITH(CHANGES) | WITH(SPLIT) | WITH(BATCHES),
     .weight = 3, .is_usual = true},
};
const unsigned act_row_count = COUNT_OF(act_rows);
