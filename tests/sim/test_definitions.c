// Three clusters whose clocks are a minute apart change the configs of topics, delete topics and
// create them again, while their processes are killed and the network between them fails.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/node/node_internal.h"
#include "broker/service/definitions/state.h"
#include "broker/service/manage/manage.h"
#include "tests/lib/seeds.h"
#include "tests/sim/regions/regions.h"

enum { SEEDS = 4, TOPICS = 3, ROUNDS = 30, SLICE_MS = 200, TIMEOUT_S = 120, TEXT_SIZE = 256 };
enum { EAST, WEST, NORTH };

static const char replay[] = "GEMINGA_SEED=%llu build/tests/sim/sim_definitions";
static const char *const names[REGIONS_MAX] = {"east", "west", "north"};
static const char *const suffixes[REGIONS_MAX] = {".east", ".west", ".north"};
static struct regions regions;
static unsigned long long seed_now;

#define CHECK(condition, ...)                                                           \
    cr_assert((condition) && !rt_sim_failed(regions.sim), "seed %llu: %s %s", seed_now, \
              #condition, rt_sim_failed(regions.sim) ? rt_sim_failure(regions.sim) : "")

// REQUESTS run on the loop of a region's broker. A kill leaves their outcome unknown.

struct order {
    struct rt_task task;
    struct rt_sim_condition ended;
    struct region *region;
    struct broker_manage_request request;
    char topic[16], value[TEXT_SIZE], answer[TEXT_SIZE];
    enum broker_manage_error error;
    bool is_done, is_drained;
};
static struct order orders[4096];
static size_t order_count;

static void on_done(struct broker_manage_request *request) {
    struct order *self = rt_container_of(request, struct order, request);
    self->error = request->result.error;
    json_dumpb(request->result.value, self->answer, TEXT_SIZE - 1, JSON_COMPACT | JSON_SORT_KEYS);
    broker_manage_fini(request);
    self->is_done = true;
}

struct gap_count {
    struct broker_gap_report report;
    unsigned count;
};

static void gap_count_add(struct broker_gap_report *report, const struct broker_gap *gap) {
    (void)gap;
    rt_container_of(report, struct gap_count, report)->count++;
}

// Whether the keeper has read and applied all changes, and the other clusters have its records.
static bool is_drained(const struct broker_definitions *all) {
    const struct definitions_space *space =
        definitions_space_find(all, RT_BYTES_LITERAL("public/default"));
    struct gap_count gaps = {.report.add = gap_count_add};
    if (!space || !space->is_keeper) return false;
    definitions_peers_report_gaps(space, &gaps.report);
    return !gaps.count && !space->table.note_count && definitions_workers_are_idle(space);
}

static void order_run(struct rt_task *task) {
    struct order *self = rt_container_of(task, struct order, task);
    struct broker_node *node = self->region->broker.node;
    struct broker_principal principal;
    if (!node || !node->management.service) {
        self->is_done = true;
        return;
    }
    self->is_drained = is_drained(node->management.definitions);
    self->request.value = json_loads(self->value, 0, NULL);
    broker_principal_init(&principal, node->services[0], NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->request, &principal);
    broker_principal_fini(&principal);
}

static bool has_ended(struct rt_sim_condition *condition) {
    return rt_container_of(condition, struct order, ended)->is_done;
}

static const struct order *ask(unsigned at, enum broker_manage_action action, const char *topic,
                               int64_t partitions, const char *value) {
    struct region *region = &regions.items[at];
    CHECK(order_count < sizeof(orders) / sizeof(orders[0]));
    struct order *self = &orders[order_count++];
    *self = (struct order){
        .ended.done = has_ended, .region = region, .error = BROKER_MANAGE_UNAVAILABLE};
    snprintf(self->topic, sizeof(self->topic), "%s", topic);
    snprintf(self->value, sizeof(self->value), "%s", value);
    self->request = (struct broker_manage_request){.action = action,
                                                   .topic = rt_bytes_of(self->topic),
                                                   .partitions = partitions,
                                                   .is_forced = true,
                                                   .is_global = action == BROKER_MANAGE_DELETE,
                                                   .done = on_done};
    if (!*topic) {
        self->request.tenant = "public";
        self->request.space = "default";
    }
    if (!rt_sim_is_running(region->broker.sim_node) || !region->broker.node) return self;
    rt_task_init(&self->task, order_run, "test.order");
    rt_post(region->broker.loop, &self->task);
    rt_sim_run_until(regions.sim, &self->ended, 7 * RT_NS_PER_S);
    return self;
}

static const char *configs(unsigned at, const char *topic) {
    const struct order *order = ask(at, BROKER_MANAGE_GET_PROPERTIES, topic, 0, "");
    return order->error == BROKER_MANAGE_NOT_FOUND ? "missing" : order->answer;
}

static const char *retention(unsigned number, char text[TEXT_SIZE]) {
    snprintf(text, TEXT_SIZE, "{\"kafka.retention.ms\":\"%u\"}", number);
    return text;
}

static bool retention_set(unsigned at, const char *topic, unsigned number) {
    char text[TEXT_SIZE];
    return !ask(at, BROKER_MANAGE_SET_PROPERTIES, topic, 0, retention(number, text))->error;
}

static bool retention_is(unsigned at, const char *topic, unsigned number) {
    char text[TEXT_SIZE];
    return strcmp(configs(at, topic), retention(number, text)) == 0;
}

static bool create(unsigned at, const char *topic, int64_t partitions, unsigned number) {
    char text[TEXT_SIZE];
    snprintf(text, sizeof(text), "{\"geminga.kafkaNonce\":\"%s-%u\",\"kafka.retention.ms\":\"%u\"}",
             topic, number, number);
    return !ask(at, BROKER_MANAGE_CREATE_PARTITIONED, topic, partitions, text)->error;
}

// Returns when each cluster says that the others have all its definitions.
static void drain(void) {
    unsigned calm = 0;
    for (unsigned second = 0; second < TIMEOUT_S && calm < 2; second++) {
        bool are_drained = true;
        rt_sim_run_for(regions.sim, RT_NS_PER_S);
        for (unsigned i = 0; i < REGIONS_MAX; i++)
            are_drained &= ask(i, BROKER_MANAGE_DESCRIBE, "t0", 0, "")->is_drained;
        calm = are_drained ? calm + 1 : 0;
    }
    CHECK(calm == 2);
}

// THE CLUSTERS

static void records_write(struct region *region) {
    char path[64], text[TEXT_SIZE], url[64];
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        if (i == region->index) continue;
        snprintf(path, sizeof(path), "/admin/clusters/%s", names[i]);
        snprintf(
            text, sizeof(text), "{\"serviceUrl\":\"http://%s:8080\",\"brokerServiceUrl\":\"%s\"}",
            rt_sim_node_name(regions.items[i].broker.sim_node), region_url(&regions.items[i], url));
        CHECK(region_record_write(region, path, text));
    }
    CHECK(region_record_write(region, "/admin/policies/public",
                              "{\"allowedClusters\":[\"east\",\"west\",\"north\"]}"));
    CHECK(region_record_write(region, "/admin/policies/public/default",
                              "{\"bundles\":{\"boundaries\":[\"0x00000000\",\"0xffffffff\"],"
                              "\"numBundles\":1},\"geminga_shares\":true,"
                              "\"replication_clusters\":[\"east\",\"west\",\"north\"]}"));
    rt_sim_crash(region->operator.sim_node, RT_SIM_KILL);
}

static void regions_build(uint64_t seed) {
    memset(&regions, 0, sizeof(regions));
    order_count = 0;
    seed_now = seed;
    regions.count = REGIONS_MAX;
    regions.sim = rt_sim_new(&(struct rt_sim_options){
        .seed = seed, .replay = replay, .log_to_stderr = getenv("GEMINGA_TEST_LOG") != NULL});
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        struct region *region = &regions.items[i];
        region->regions = &regions;
        region->index = i;
        region->name = names[i];
        region->base.suffix = suffixes[i];
        region->base.sim = regions.sim;
        world_service_init(&region->base);
        CHECK(world_found(&region->base));
        world_bookie_init(&region->base, 0);
        rt_sim_start(region->base.sim_nodes[0]);
        region_broker_init(region);
        region_operator_init(region);
        rt_sim_clock_jump(region->broker.sim_node, (int64_t)((i + seed) % 3 * 60 * RT_NS_PER_S));
    }
    for (unsigned i = 0; i < REGIONS_MAX; i++) records_write(&regions.items[i]);
    for (unsigned i = 0; i < REGIONS_MAX; i++) rt_sim_start(regions.items[i].broker.sim_node);
    drain();
}

static void cut_off(unsigned at) {
    const struct region *region = &regions.items[at];
    struct rt_sim_node *const side[] = {region->base.service.sim_node, region->base.sim_nodes[0],
                                        region->broker.sim_node};
    rt_sim_partition(regions.sim, side, sizeof(side) / sizeof(side[0]));
}

// TESTS

Test(sim_definitions, two_clusters_go_on_while_the_third_is_away_and_pass_changes_on) {
    regions_build(1);
    CHECK(create(EAST, "t0", 2, 1) && create(EAST, "t1", 3, 1));
    cut_off(NORTH);
    CHECK(retention_set(WEST, "t0", 2) && !ask(EAST, BROKER_MANAGE_DELETE, "t1", 0, "")->error);
    rt_sim_run_for(regions.sim, RT_NS_PER_S);
    CHECK(retention_is(EAST, "t0", 2) && strcmp(configs(WEST, "t1"), "missing") == 0);
    CHECK(!ask(WEST, BROKER_MANAGE_DESCRIBE, "t0", 0, "")->is_drained);
    CHECK(create(WEST, "t1", 1, 5) && retention_is(NORTH, "t0", 1));
    rt_sim_heal_all(regions.sim);
    cut_off(WEST);
    rt_sim_run_for(regions.sim, 30 * RT_NS_PER_S);
    CHECK(retention_is(NORTH, "t0", 2) && !retention_is(NORTH, "t1", 1));
    CHECK(retention_is(EAST, "t1", 5) && retention_is(WEST, "t1", 5));
    rt_sim_free(regions.sim);
}

static void sharing_change(unsigned at, const char *clusters) {
    struct region *region = &regions.items[at];
    char text[TEXT_SIZE];
    snprintf(
        text, sizeof(text),
        "{\"bundles\":{\"boundaries\":[\"0x00000000\",\"0xffffffff\"],\"numBundles\":1},"
        "\"geminga_shares\":true,\"geminga_sharingChanged\":%llu,\"replication_clusters\":[%s]}",
        (unsigned long long)(rt_machine_wall_ns(rt_loop_machine(region->broker.loop)) /
                             RT_NS_PER_MS),
        clusters);
    CHECK(region_record_write(region, "/admin/policies/public/default", text));
    rt_sim_run_for(regions.sim, 10 * RT_NS_PER_S);
}

// The clock of north is two minutes ahead of that of east.
Test(sim_definitions,
     deletion_by_a_cluster_that_was_off_the_list_is_taken_back_whatever_the_clocks) {
    regions_build(3);
    CHECK(create(EAST, "t0", 1, 1));
    drain();
    for (unsigned i = EAST; i <= WEST; i++) sharing_change(i, "\"east\",\"west\"");
    CHECK(!ask(NORTH, BROKER_MANAGE_DELETE, "t0", 0, "")->error);
    for (unsigned i = EAST; i <= WEST; i++) sharing_change(i, "\"east\",\"west\",\"north\"");
    drain();
    CHECK(retention_is(EAST, "t0", 1) && retention_is(WEST, "t0", 1));
    CHECK(!ask(EAST, BROKER_MANAGE_DELETE, "t0", 0, "")->error);
    drain();
    CHECK(strcmp(configs(WEST, "t0"), "missing") == 0);
    rt_sim_free(regions.sim);
}

// `value` is JSON; null removes the setting.
static void setting_set(unsigned at, const char *value) {
    char text[TEXT_SIZE];
    snprintf(text, sizeof(text), "{\"queue.priority.max\":%s}", value);
    CHECK(!ask(at, BROKER_MANAGE_SET_NAMESPACE_PROPERTIES, "", 0, text)->error);
    rt_sim_run_for(regions.sim, RT_NS_PER_S);
}

struct reading {
    struct rt_task task;
    struct region_operator *reader;
    struct meta_record_op op;
    struct rt_arena arena;
    char value[TEXT_SIZE];
    bool has_grant;
};

static void on_read(struct meta_record_op *op, rt_err err) {
    struct reading *self = rt_container_of(op, struct reading, op);
    json_t *record = err ? NULL : json_loadb((const char *)op->data.data, op->data.size, 0, NULL);
    const char *value = json_string_value(
        json_object_get(json_object_get(record, "properties"), "queue.priority.max"));
    if (record) snprintf(self->value, sizeof(self->value), "%s", value ? value : "none");
    self->has_grant = json_object_size(
        json_object_get(json_object_get(record, "auth_policies"), "namespace_auth"));
    json_decref(record);
    rt_arena_fini(&self->arena);
}

static void reading_run(struct rt_task *task) {
    struct reading *self = rt_container_of(task, struct reading, task);
    meta_record_read(self->reader->records, &self->op,
                     rt_bytes_of("/admin/policies/public/default"), &self->arena, NULL, on_read);
}

static const struct reading *namespace_read(unsigned at) {
    static struct reading reading;
    reading = (struct reading){.reader = &regions.items[at].operator};
    if (!rt_sim_is_running(reading.reader->sim_node)) rt_sim_start(reading.reader->sim_node);
    rt_sim_run_for(regions.sim, RT_NS_PER_MS);
    rt_task_init(&reading.task, reading_run, "test.reading");
    rt_post(reading.reader->loop, &reading.task);
    rt_sim_run_for(regions.sim, RT_NS_PER_S);
    rt_sim_crash(reading.reader->sim_node, RT_SIM_KILL);
    CHECK(*reading.value);
    return &reading;
}

// `members` of the namespace's record, each with a comma behind it.
static void namespace_write(unsigned at, const char *members) {
    char text[TEXT_SIZE];
    snprintf(text, sizeof(text),
             "{%s\"geminga_shares\":true,\"replication_clusters\":[\"east\",\"west\",\"north\"]}",
             members);
    CHECK(region_record_write(&regions.items[at], "/admin/policies/public/default", text));
    rt_sim_crash(regions.items[at].operator.sim_node, RT_SIM_KILL);
    rt_sim_run_for(regions.sim, RT_NS_PER_S);
}

// Cuts only the links between this cluster's broker and the other brokers, and heals all others.
static void isolate(unsigned at) {
    rt_sim_heal_all(regions.sim);
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        if (i == at) continue;
        rt_sim_cut(regions.sim, regions.items[at].broker.sim_node,
                   regions.items[i].broker.sim_node);
        rt_sim_cut(regions.sim, regions.items[i].broker.sim_node,
                   regions.items[at].broker.sim_node);
    }
}

static void links_heal(void) {
    rt_sim_heal_all(regions.sim);
    rt_sim_run_for(regions.sim, 30 * RT_NS_PER_S);
    drain();
}

// Heals the links, and ends the run.
static void settings_end_as(const char *wanted) {
    links_heal();
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        const char *value = namespace_read(i)->value;
        cr_expect_str_eq(value, wanted, "%s in %s", value, names[i]);
    }
    rt_sim_free(regions.sim);
}

// The clock of north is two minutes ahead of that of east.
Test(sim_definitions, new_setting_wins_against_earlier_changes_that_its_cluster_has_missed) {
    for (int is_set_again = 0; is_set_again < 2; is_set_again++) {
        regions_build(3);
        cut_off(NORTH);
        setting_set(EAST, "\"1\"");
        setting_set(EAST, "null");
        if (is_set_again) setting_set(EAST, "\"2\"");
        setting_set(NORTH, "\"1\"");
        settings_end_as("1");
    }
}

Test(sim_definitions, new_setting_loses_against_a_later_removal_whose_clock_is_behind) {
    regions_build(3);
    setting_set(NORTH, "\"1\"");
    setting_set(EAST, "null");
    settings_end_as("none");
}

// The clock of west is a minute behind that of north.
Test(sim_definitions, removal_of_a_new_setting_holds_when_an_earlier_one_arrives_first) {
    regions_build(3);
    isolate(EAST);
    setting_set(EAST, "\"1\"");
    setting_set(EAST, "null");
    setting_set(NORTH, "\"1\"");
    CHECK(strcmp(namespace_read(WEST)->value, "1") == 0);
    isolate(WEST);
    setting_set(WEST, "null");
    rt_sim_run_for(regions.sim, 30 * RT_NS_PER_S);
    settings_end_as("none");
}

// The same happens if the removal reaches another broker of north, whose clock is right.
Test(sim_definitions, removal_of_a_new_setting_holds_when_the_creators_clock_is_set_back) {
    regions_build(3);
    setting_set(NORTH, "\"1\"");
    isolate(NORTH);
    rt_sim_clock_jump(regions.items[NORTH].broker.sim_node, -120 * (int64_t)RT_NS_PER_S);
    setting_set(EAST, "null");
    rt_sim_run_for(regions.sim, 130 * RT_NS_PER_S);
    settings_end_as("none");
}

struct arrival {
    struct rt_task task;
    struct rt_timer timer;
    struct broker_definitions_intake intake;
    json_t *records;
    uint64_t delay_ns;
};

static void on_taken(struct broker_definitions_intake *intake, rt_err err, json_t *answer) {
    (void)err;
    json_decref(rt_container_of(intake, struct arrival, intake)->records);
    json_decref(answer);
}

static void removal_arrive(struct rt_timer *timer) {
    struct arrival *self = rt_container_of(timer, struct arrival, timer);
    struct broker_service *service = regions.items[NORTH].broker.node->services[0];
    const uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(service->loop)) / RT_NS_PER_MS;
    const json_int_t made_ms = (json_int_t)now_ms - 60000;
    self->records = json_pack("[{si ss ss ss ss sI sI si}]", "format", 1, "kind", "settings", "key",
                              "queue.priority.max", "form", "removed", "origin", "east", "version",
                              made_ms, "ms", made_ms, "age", 60000);
    self->intake = (struct broker_definitions_intake){
        .space = "public/default", .cluster = "east", .records = self->records, .done = on_taken};
    broker_definitions_receive(service, &self->intake);
}

static void arrival_run(struct rt_task *task) {
    struct arrival *self = rt_container_of(task, struct arrival, task);
    rt_timer_init(&self->timer, regions.items[NORTH].broker.loop, removal_arrive, "test.arrival");
    rt_timer_after(&self->timer, self->delay_ns);
}

Test(sim_definitions, new_setting_wins_against_an_earlier_removal_that_arrives_at_any_moment) {
    static struct arrival arrival;
    for (uint64_t delay_ms = 0; delay_ms < 12; delay_ms++) {
        regions_build(3);
        arrival = (struct arrival){.delay_ns = delay_ms * RT_NS_PER_MS};
        rt_task_init(&arrival.task, arrival_run, "test.arrival");
        rt_post(regions.items[NORTH].broker.loop, &arrival.task);
        setting_set(NORTH, "\"1\"");
        cr_expect_str_eq(namespace_read(NORTH)->value, "1", "after %u ms", (unsigned)delay_ms);
        rt_sim_free(regions.sim);
    }
}

#define NORTH_SETTING "\"properties\":{\"queue.priority.max\":\"1\"},"

// North has the setting before its broker starts and a period of sharing begins, and is cut off.
static void north_setting_put(void) {
    rt_sim_crash(regions.items[NORTH].broker.sim_node, RT_SIM_KILL);
    namespace_write(NORTH, NORTH_SETTING "\"geminga_sharingChanged\":5,");
    isolate(NORTH);
}

static void north_start(void) {
    rt_sim_start(regions.items[NORTH].broker.sim_node);
    rt_sim_run_for(regions.sim, 30 * RT_NS_PER_S);
}

Test(sim_definitions, setting_that_was_only_found_loses_against_an_earlier_removal) {
    regions_build(3);
    north_setting_put();
    setting_set(EAST, "\"1\"");
    setting_set(EAST, "null");
    north_start();
    settings_end_as("none");
}

Test(sim_definitions, setting_that_is_made_between_two_keepers_wins_against_an_earlier_removal) {
    regions_build(3);
    isolate(NORTH);
    setting_set(EAST, "\"1\"");
    setting_set(EAST, "null");
    rt_sim_crash(regions.items[NORTH].broker.sim_node, RT_SIM_KILL);
    namespace_write(NORTH, NORTH_SETTING);
    north_start();
    settings_end_as("1");
}

Test(sim_definitions, new_setting_replaces_no_value_that_was_never_shared) {
    regions_build(3);
    north_setting_put();
    north_start();
    setting_set(EAST, "\"2\"");
    links_heal();
    cr_expect_str_eq(namespace_read(WEST)->value, "2");
    cr_expect_str_eq(namespace_read(NORTH)->value, "1");
    setting_set(NORTH, "\"2\"");
    setting_set(EAST, "\"3\"");
    settings_end_as("3");
}

Test(sim_definitions, later_of_two_new_settings_wins) {
    regions_build(3);
    isolate(NORTH);
    setting_set(EAST, "\"1\"");
    setting_set(NORTH, "\"2\"");
    settings_end_as("2");
}

Test(sim_definitions, new_grant_wins_against_a_missed_removal_and_loses_against_a_later_one) {
    static const char grant[] = "\"auth_policies\":{\"namespace_auth\":{\"ann\":[\"consume\"]}},";
    regions_build(3);
    for (unsigned i = 0; i < REGIONS_MAX; i++)
        CHECK(region_record_write(
            &regions.items[i], BROKER_DEFINITIONS_ROOT "/public/default/" BROKER_DEFINITION_OPTIONS,
            "{\"include\":[\"grants\"]}"));
    drain();
    isolate(NORTH);
    namespace_write(EAST, grant);
    CHECK(namespace_read(WEST)->has_grant);
    namespace_write(EAST, "");
    namespace_write(NORTH, grant);
    links_heal();
    for (unsigned i = 0; i < REGIONS_MAX; i++) cr_expect(namespace_read(i)->has_grant);
    namespace_write(EAST, "");
    for (unsigned i = 0; i < REGIONS_MAX; i++) cr_expect(!namespace_read(i)->has_grant);
    rt_sim_free(regions.sim);
}

static uint64_t disk_calls(void) {
    uint64_t count = 0;
    for (unsigned i = 0; i < REGIONS_MAX; i++)
        count += rt_sim_disk_calls(regions.items[i].base.service.sim_node, RT_ENOSPACE);
    return count;
}

Test(sim_definitions, nothing_is_written_while_nothing_changes) {
    regions_build(2);
    CHECK(create(EAST, "t0", 1, 1) && retention_set(EAST, "t0", 2));
    drain();
    rt_sim_run_for(regions.sim, 60 * RT_NS_PER_S);
    uint64_t before = disk_calls();
    rt_sim_run_for(regions.sim, 30 * RT_NS_PER_S);
    cr_expect_eq(disk_calls(), before);
    CHECK(retention_is(WEST, "t0", 2) && retention_is(NORTH, "t0", 2));
    rt_sim_free(regions.sim);
}

// "gone" is deleted until that has succeeded once, and then created again. Returns how far that is.
static unsigned succession_advance(unsigned at, unsigned stage) {
    if (stage == 1) return create(at, "gone", 1, 2) ? 2 : 1;
    if (stage == 2) return 2;
    enum broker_manage_error error = ask(at, BROKER_MANAGE_DELETE, "gone", 0, "")->error;
    return !error || error == BROKER_MANAGE_NOT_FOUND;
}

static unsigned trouble(unsigned deleter) {
    struct rt_random *random = rt_sim_random(regions.sim);
    unsigned stage = 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned at = (unsigned)rt_random_below(random, REGIONS_MAX);
        struct region *region = &regions.items[at];
        char topic[] = {'t', (char)('0' + rt_random_below(random, TOPICS)), 0};
        uint64_t draw = rt_random_below(random, 16);
        (void)retention_set((unsigned)rt_random_below(random, REGIONS_MAX), topic, 10 + round);
        if (draw > 12) stage = succession_advance(deleter, stage);
        rt_sim_run_for(regions.sim, rt_random_below(random, 2)
                                        ? rt_random_below(random, 20) * RT_NS_PER_MS
                                        : SLICE_MS * RT_NS_PER_MS);
        if (draw == 0) cut_off(at);
        if (draw == 1) rt_sim_heal_all(regions.sim);
        if (draw == 2) region_broker_stop(&region->broker);
        if (draw != 3 && draw != 4 && draw != 15) continue;
        struct rt_sim_node *node =
            draw == 3 ? region->base.service.sim_node : region->broker.sim_node;
        rt_sim_crash(node, RT_SIM_KILL);
        rt_sim_start(node);
    }
    rt_sim_heal_all(regions.sim);
    return stage;
}

static void ends_check(unsigned deleter) {
    for (char topic[] = "t0"; topic[1] < '0' + TOPICS; topic[1]++) {
        const char *first = configs(EAST, topic);
        CHECK(*first == '{' && strcmp(first, configs(WEST, topic)) == 0);
        CHECK(strcmp(first, configs(NORTH, topic)) == 0);
    }
    CHECK(retention_is(deleter, "gone", 2));
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        const struct order *order = ask(i, BROKER_MANAGE_DESCRIBE, "gone", 0, "");
        CHECK(order->error == BROKER_MANAGE_NOT_FOUND ||
              (strstr(order->answer, "\"kafka.retention.ms\":\"2\"") &&
               strstr(order->answer, "\"partitions\":1")));
    }
    for (unsigned i = 0; i < REGIONS_MAX; i++) {
        CHECK(retention_set(i, "t0", 100 + i));
        rt_sim_run_for(regions.sim, RT_NS_PER_S);
        for (unsigned k = 0; k < REGIONS_MAX; k++) CHECK(retention_is(k, "t0", 100 + i));
    }
}

Test(sim_definitions, all_clusters_end_equal_and_a_deleted_topic_stays_deleted, .timeout = 100000,
     .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(SEEDS, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        unsigned deleter = (unsigned)(seed / 3 % REGIONS_MAX);
        regions_build(seed);
        CHECK(create(EAST, "t0", 1, 1) && create(WEST, "t1", 2, 1) && create(NORTH, "t2", 1, 1));
        CHECK(create(EAST, "gone", 3, 1));
        unsigned stage = trouble(deleter);
        rt_sim_run_for(regions.sim, 15 * RT_NS_PER_S);
        drain();
        for (unsigned i = 0; i < 2; i++) stage = succession_advance(deleter, stage);
        drain();
        ends_check(deleter);
        rt_sim_free(regions.sim);
    }
}
