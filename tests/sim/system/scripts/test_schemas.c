// Scripts for the schema registry. An answered id keeps its schema, unless a restore has lost it,
// and is never given to another one.
#include <criterion/criterion.h>
#include <string.h>

#include "tests/sim/system/registry.h"
#include "tests/sim/system/scripts/script.h"

#define LOCAL_SPACE "shop/local"
enum { SCHEMAS_MAX = 16, DRAWN = 1 << 24 };

// The schema with the number N is the record RN, in the subject sN.
static struct {
    json_int_t id;
    bool is_lost;
} schemas[SCHEMAS_MAX];
static unsigned schema_count;

static int schema_offer(unsigned region) {
    char path[96], body[128];
    snprintf(path, sizeof(path), "/namespaces/%s/subjects/s%u/versions", LOCAL_SPACE, schema_count);
    snprintf(body, sizeof(body),
             "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R%u\\\","
             "\\\"fields\\\":[]}\"}",
             schema_count);
    return registry_rest(region, "POST", body, path);
}

// Returns the id of a new schema.
static json_int_t schema_register(unsigned region) {
    CHECK(schema_count < SCHEMAS_MAX && schema_offer(region) == 200);
    const json_int_t id = json_integer_value(rest_json("id", NULL));
    for (unsigned i = 0; i < schema_count; i++) CHECK(schemas[i].id != id);
    schemas[schema_count++].id = id;
    return id;
}

static void schema_register_lost(unsigned region) {
    schema_register(region);
    schemas[schema_count - 1].is_lost = true;
}

static void schemas_check(unsigned region) {
    for (unsigned i = 0; i < schema_count; i++) {
        char path[96], name[16];
        snprintf(path, sizeof(path), "/namespaces/%s/schemas/ids/%d/schema", LOCAL_SPACE,
                 (int)schemas[i].id);
        snprintf(name, sizeof(name), "\"R%u\"", i);
        CHECK(registry_rest(region, "GET", NULL, path) == (schemas[i].is_lost ? 404 : 200));
        CHECK(schemas[i].is_lost || strstr(rest_text(), name));
    }
}

static void power_cut(unsigned region) {
    oracle_fault(region, UNSTORED_ACKS_NS, now_ns() + SECONDS(RECOVERY_S));
    run.has_lost_server = true;
    region_kill(region, RT_SIM_POWER_LOSS);
    start(region);
}

static void registry_check(void (*script)(void)) {
    has_registry = true;
    script_check(script, WITH(TWO_BROKERS));
    has_registry = false;
}

static void counting_begin(void) {
    rest_insist(EAST, "PUT", "{\"replication_clusters\":[\"east\"]}",
                "/admin/v2/namespaces/" LOCAL_SPACE);
    CHECK(schema_register(EAST) == 1);
    power_cut(EAST);
    CHECK(schema_register(EAST) == 2);
}

static void copy_use(void) {
    CHECK(schema_register(EAST) >= DRAWN);
    adopt(EAST);
    CHECK(schema_register(EAST) >= DRAWN);
    power_cut(EAST);
    schemas_check(EAST);
}

static void backup_restored(void) {
    counting_begin();
    CHECK(backup_take(EAST));
    schema_register_lost(EAST);
    backup_start(EAST);
    copy_use();
}

static void snapshot_restored(void) {
    counting_begin();
    snapshot_take(EAST);
    schema_register_lost(EAST);
    halt(EAST, DISKS_RESTORE);
    start(EAST);
    copy_use();
}

Test(sim_system, schemas_of_a_restored_cluster_get_no_id_again) {
    registry_check(backup_restored);
    registry_check(snapshot_restored);
}
