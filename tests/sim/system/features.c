// The features: how an operator sets each of them up, and rules of its own. What a feature changes
// for clients is in clients.c, and what it excuses is in oracle.c.
#include <string.h>

#include "tests/sim/system/elasticity.h"
#include "tests/sim/system/kafka/acts.h"
#include "tests/sim/system/last_values.h"
#include "tests/sim/system/machines.h"
#include "tests/sim/system/queues.h"
#include "tests/sim/system/oracle.h"
#include "tests/sim/system/together/together.h"

static const char earliest[] = "{\"ledgerId\":-1,\"entryId\":-1}";
static const char for_ever[] = "{\"retentionTimeInMinutes\":-1,\"retentionSizeInMB\":-1}";

// Whether the regions have been set up once. Later, a region is on its own.
static bool is_founded[TOPICS][REGIONS];

static void subscription_create(struct audience_place place, const char *topic) {
    rest_insist(place.region, "PUT", subscription_body(place), TOPIC_PATH "/subscription/%s", topic,
                audience_rows[place.audience].name);
}

// RETENTION

static void retention_prepare_space(unsigned region) {
    if (!uses(GLOBAL_POLICIES)) rest_insist(region, "POST", for_ever, SPACE_PATH "/retention");
}

static void global_policies_prepare_topic(unsigned region, unsigned topic) {
    const char *name = topic_names[topic];
    if (is_founded[topic][region])
        return rest_insist(region, "POST", for_ever, TOPIC_PATH "/retention", name);
    if (region == EAST)
        return rest_insist(region, "POST", for_ever, TOPIC_PATH "/retention?isGlobal=true", name);
    for (unsigned tries = 0; tries < 100; tries++) {
        rest(region, "GET", NULL, TOPIC_PATH "/retention?isGlobal=true", name);
        if (json_integer_value(rest_json("retentionSizeInMB", NULL)) == -1) return;
        time_pass(MILLISECONDS(100 + tries * 20));
    }
    rule_broken("global policies arrive", "the retention of %s: %s", name, rest_text());
}

// SCHEMAS

// Bookies may still be starting.
static int schema_read(unsigned region, unsigned topic, int64_t version) {
    for (;; time_pass(SECONDS(1))) {
        bool is_calm = now_ns() > oracle_calm_ns(region);
        int status = rest(region, "GET", NULL, "/admin/v2/schemas/" SPACE "/%s/schema/%lld",
                          topic_names[topic], (long long)version);
        if (is_calm || (status && status < 500)) return status;
    }
}

// The version that a message is delivered with names the schema that it was written with.
static void schemas_check_end(unsigned region) {
    bool is_checked[TOPICS][SCHEMA_COUNT][256] = {{{false}}};
    for (const struct message *m = messages; m < messages + message_count; m++) {
        int64_t version = m->in[region].schema_version;
        char field[8];
        if (!oracle_must_have(m, region) || version < 0) continue;
        if (is_checked[m->topic][m->schema][version]) continue;
        is_checked[m->topic][m->schema][version] = true;
        int status = schema_read(region, m->topic, version);
        const char *data = json_string_value(rest_json("data", NULL));
        snprintf(field, sizeof(field), "\"%c\"", 'a' + m->schema);
        if (!data || !strstr(data, field))
            rule_broken("messages keep their schema", "%s has version %lld in %s: %d %.200s",
                        message_text(m), (long long)version, region_names[region], status,
                        rest_text());
    }
}

// OFFLOAD

void store_choose(unsigned region, unsigned store) {
    char body[512];
    snprintf(body, sizeof(body),
             "{\"managedLedgerOffloadDriver\":\"S3\",\"managedLedgerOffloadBucket\":\"tier\","
             "\"managedLedgerOffloadServiceEndpoint\":\"http://store%u:9000\","
             "\"s3ManagedLedgerOffloadCredentialId\":\"id\","
             "\"s3ManagedLedgerOffloadCredentialSecret\":\"secret\"%s}",
             store,
             elasticity_offloads_lazily() ? ""
                                          : ",\"managedLedgerOffloadThresholdInBytes\":0,"
                                            "\"managedLedgerOffloadDeletionLagInMillis\":0");
    run.has_offload_policy = true;
    rest_insist(region, "POST", body, SPACE_PATH "/offloadPolicies");
}

static void offload_prepare_space(unsigned region) {
    store_choose(region, 0);
}

bool offload_request(unsigned region, const char *partition) {
    char body[80];
    if (rest(region, "GET", NULL, TOPIC_PATH "/internalStats", partition) != 200) return true;
    json_t *ledgers = rest_json("ledgers", NULL);
    if (json_array_size(ledgers) < 2) return false;
    json_t *last = json_array_get(ledgers, json_array_size(ledgers) - 1);
    snprintf(body, sizeof(body), "{\"ledgerId\":%lld,\"entryId\":0}",
             (long long)json_integer_value(json_object_get(last, "ledgerId")));
    rest(region, "PUT", body, TOPIC_PATH "/offload", partition);
    return true;
}

// With a store that works, an operator's offload succeeds.
static void offload_check_end(unsigned region) {
    const char *partition = partition_name(0, 0);
    for (unsigned tries = 0; tries < 12; tries++) {
        if (!offload_request(region, partition)) return;
        time_pass(MILLISECONDS(100U << tries));
        rest(region, "GET", NULL, TOPIC_PATH "/offload", partition);
        const char *status = json_string_value(rest_json("status", NULL));
        if (status && strcmp(status, "ERROR") != 0 && strcmp(status, "RUNNING") != 0) return;
    }
    rule_broken("offloads end", "%s in %s: %.400s", partition, region_names[region], rest_text());
}

// REPLICATION

static const char *clusters_text(void) {
    static const char *const lists[REGIONS] = {"[\"east\"]", "[\"east\",\"west\"]",
                                               "[\"east\",\"west\",\"north\"]"};
    return lists[run.regions - 1];
}

static void replication_prepare_space(unsigned region) {
    if (!settings_travel())
        rest_insist(region, "POST", "{\"exclude\":[\"topics\",\"settings\"]}",
                    SPACE_PATH "/replicatedDefinitions");
    rest_insist(region, "POST", clusters_text(), SPACE_PATH "/replication");
}

// At first the consumer creates the subscription, in one region.
static void roaming_prepare_topic(unsigned region, unsigned topic) {
    if (!is_founded[topic][region]) return;
    rest_insist(region, "PUT", earliest, TOPIC_PATH "/subscription/%s?replicated=true",
                topic_names[topic], audience_rows[ROAMING].name);
}

// SHADOWS

static void shadows_prepare_topic(unsigned region, unsigned topic) {
    char body[160];
    if (!audience_exists((struct audience_place){region, topic, SHADOWING})) return;
    if (run.partitions[topic]) {
        snprintf(body, sizeof(body),
                 "{\"partitions\":%u,\"properties\":{\"PULSAR.SHADOW_SOURCE\":"
                 "\"persistent://" SPACE "/%s\"}}",
                 run.partitions[topic], topic_names[topic]);
        rest_insist(region, "PUT", body, TOPIC_PATH "/partitions", shadow_name);
    } else {
        snprintf(body, sizeof(body), "{\"PULSAR.SHADOW_SOURCE\":\"persistent://" SPACE "/%s\"}",
                 topic_names[topic]);
        rest_insist(region, "PUT", body, TOPIC_PATH, shadow_name);
    }
    subscription_create((struct audience_place){region, topic, SHADOWING}, shadow_name);
    snprintf(body, sizeof(body), "[\"persistent://" SPACE "/%s\"]", shadow_name);
    rest_insist(region, "PUT", body, TOPIC_PATH "/shadowTopics", topic_names[topic]);
}

// NNG

static void nng_prepare_topic(unsigned region, unsigned topic) {
    subscription_create((struct audience_place){region, topic, LEASING}, topic_names[topic]);
}

// THE TABLE

const struct feature_row feature_rows[FEATURES] = {
    [PARTITIONS] = {"partitions", .percent = 35},
    [BATCHES] = {"batches", .percent = 40},
    [CHUNKS] = {"chunks", .percent = 20},
    [DEDUPLICATION] = {"deduplication", .percent = 50, .flag = "--brokerDeduplicationEnabled=true"},
    [DELAYS] = {"delays", .percent = 25, .flag = "--delayedDeliveryMinIndexCountPerBucket=3"},
    [SCHEMAS] = {"schemas", .percent = 35, .check_end = schemas_check_end},
    [TRANSACTIONS] = {"transactions", .percent = 35,
                      .flag = "--transactionCoordinatorEnabled=true"},
    [RETENTION] = {"retention", .percent = 60, .prepare_space = retention_prepare_space},
    [COMPACTION] = {"compaction", .percent = 30, .prepare_space = last_values_prepare,
                    .check_end = last_values_check_end},
    [OFFLOAD] = {"offload", .percent = 35, .check_end = offload_check_end},
    [OFFLOAD_BY_POLICY] = {"offload by policy", .percent = 50, .needs = WITH(OFFLOAD),
                           .prepare_space = offload_prepare_space},
    [NARROW_STORE_RIGHTS] = {"no right to clean up uploads", .percent = 25, .needs = WITH(OFFLOAD)},
    [REPLICATION] = {"replication", .percent = 50, .prepare_space = replication_prepare_space},
    [REPLICATED_SUBSCRIPTIONS] = {"replicated subscriptions", .percent = 40,
                                  .needs = WITH(REPLICATION),
                                  .prepare_topic = roaming_prepare_topic},
    [GLOBAL_POLICIES] = {"retention by a global policy", .percent = 30,
                         .needs = WITH(REPLICATION) | WITH(RETENTION),
                         .prepare_topic = global_policies_prepare_topic},
    [SHADOWS] = {"shadows", .percent = 25, .needs = WITH(RETENTION),
                 .prepare_topic = shadows_prepare_topic},
    [TIME_TO_LIVE] = {"time to live", .percent = 15},
    [QUOTAS] = {"quotas", .percent = 15},
    [KEY_SHARED] = {"Key_Shared", .percent = 30},
    [TWO_BROKERS] = {"two brokers", .percent = 20},
    [TWO_LOOPS] = {"two loops", .percent = 20, .flag = "--numIOThreads=2"},
    [SPARE_BOOKIES] = {"spare bookies", .percent = 12},
    [NNG] = {"nng", .percent = 25, .flag = "--geminga.nngUrl=tcp://0.0.0.0:5555",
             .prepare_topic = nng_prepare_topic},
    [NNG_PUSH] = {"nng's PUSH", .percent = 50, .needs = WITH(NNG),
                  .flag = "--geminga.nngPushUrl=tcp://0.0.0.0:5556"},
    [NNG_SUB] = {"nng's SUB", .percent = 50, .needs = WITH(NNG),
                 .flag = "--geminga.nngSubUrl=tcp://0.0.0.0:5557"},
    [FETCHES] = {"fetches", .percent = 25},
    [MESSAGE_INDEXES] = {"message indexes", .percent = 35, .needs = WITH(FETCHES),
                         .flag =
                             "--brokerEntryMetadataInterceptors="
                             "org.apache.pulsar.common.intercept.AppendIndexMetadataInterceptor"},
    [MACHINES] = {"state machines", .percent = 20, .check_end = machines_check_end},
    [BOOKIE_SHARDS] = {"bookies with shards", .percent = 20},
    [OTHER_STORES] = {"configuration and ledgers in sessions of their own", .percent = 20},
    [DIRECT_WRITES] = {"direct writes of all entries", .percent = 50,
                       .check_end = region_direct_count},
    [PROXY] = {"a proxy", .percent = 25},
    [KAFKA] = {"Kafka", .check_end = kafka_check_end},
    [KAFKA_TRANSACTIONS] = {"Kafka's transactions", .percent = 55, .needs = WITH(KAFKA)},
    [KAFKA_CONVERTS] = {"Kafka's batches in Pulsar's form", .percent = 20, .needs = WITH(KAFKA),
                        .flag = "--entryFormat=pulsar"},
    [KAFKA_LATER] = {"messages from before Kafka's listener", .percent = 15, .needs = WITH(KAFKA)},
    // These two remove messages that the retention would keep for Pulsar's readers.
    [KAFKA_COMPACTS] = {"Kafka's compaction", .percent = 85, .excludes = WITH(RETENTION),
                        .needs = WITH(KAFKA) | WITH(COMPACTION),
                        .prepare_topic = kafka_compaction_prepare_topic},
    [KAFKA_PURGES] = {"deletion of records", .percent = 70,
                      .excludes = WITH(RETENTION) | WITH(KAFKA_COMPACTS), .needs = WITH(KAFKA)},
    [KAFKA_SHARES] = {"share groups", .percent = 40, .needs = WITH(KAFKA) | WITH(RETENTION)},
    [MQTT] = {.name = "MQTT"},
    [MQTT_SHARDS] = {"three shards", .percent = 50, .needs = WITH(MQTT)},
    [MQTT_WILLS] = {"wills", .percent = 60, .needs = WITH(MQTT)},
    [MQTT_GROUPS] = {"shared groups", .percent = 35, .needs = WITH(MQTT)},
    [MQTT_RULES] = {"changes of rules", .percent = 20, .needs = WITH(MQTT)},
    [MQTT_CHECKPOINTS] = {"frequent checkpoints", .percent = 65, .needs = WITH(MQTT),
                          .flag = "--geminga.mqttCheckpointBytes=1024"},
    [MQTT_SMALL_CACHE] = {"a small cache of payloads", .percent = 40, .needs = WITH(MQTT),
                          .flag = "--geminga.mqttCacheBytes=1024"},
    [AMQP] = {.name = "AMQP"},
    [LINKS] = {.name = "faults of links"},
    [QUEUES] = {"queues", .prepare_space = queues_prepare_space},
    [QUEUES_BY_NAMESPACE] = {"settings in the namespace", .percent = 35, .needs = WITH(QUEUES)},
    [SPLIT] = {"split", .percent = 80, .needs = WITH(QUEUES)},
    [FILTERS] = {"filters", .percent = 55, .needs = WITH(QUEUES)},
    [SORTING] = {"consumers with different filters", .percent = 40, .needs = WITH(FILTERS)},
    [EXPIRY] = {"expiry", .percent = 50, .needs = WITH(SPLIT)},
    [EXPIRED_LETTERS] = {"expired messages as dead letters", .percent = 50, .needs = WITH(EXPIRY)},
    [RETRIES] = {"retries", .percent = 55, .needs = WITH(SPLIT)},
    [CRASHING] = {"messages that kill consumers", .percent = 35, .needs = WITH(RETRIES)},
    [ACK_TIMEOUT] = {"time-outs of acknowledgements", .percent = 25, .needs = WITH(RETRIES)},
    [PRIORITIES] = {"priorities", .percent = 45, .needs = WITH(SPLIT)},
    [FAIRNESS] = {"a guard against starvation", .percent = 25, .needs = WITH(PRIORITIES)},
    [HALVES] = {"half messages", .percent = 40, .needs = WITH(QUEUES)},
    [TRACE] = {"trace", .percent = 40, .needs = WITH(QUEUES), .check_end = trace_check_end},
    [CHANGES] = {"changes of settings", .percent = 40, .needs = WITH(QUEUES)},
    [TOGETHER] = {"all protocols", .check_end = search_check_end},
};

// In half of the runs ACLs take the place of the grant, so they have to outlast every fault. Their
// Deny has each reader's topic checked for a source. MQTT's devices keep the grant.
static void rights_give(unsigned region) {
#define ACL(permission, name)                              \
    "{\"permission\":\"" permission                        \
    "\",\"operation\":\"All\",\"resourceType\":\"Topic\"," \
    "\"name\":\"" name "\"}"
    const char *acls = "[{\"principal\":\"User:application\",\"add\":{\"kafka\":[" ACL(
        "Allow", "*") "," ACL("Deny", "salaries") "]}}]";
    if (run.plan->seed % 2 && !uses(MQTT))
        rest_insist(region, "POST", acls, SPACE_PATH "/rules");
    else
        rest_insist(region, "POST", "[\"produce\",\"consume\"]",
                    SPACE_PATH "/permissions/application");
}

void cluster_name(unsigned region, unsigned other) {
    char body[200];
    snprintf(body, sizeof(body),
             "{\"serviceUrl\":\"http://x1.%s:8080\",\"brokerServiceUrl\":\"%s\"}",
             region_names[other], region_service_url(other));
    rest_insist(region, "PUT", body, "/admin/v2/clusters/%s", region_names[other]);
}

void space_prepare(unsigned region) {
    char body[200];
    for (unsigned other = region_next(region); other != region; other = region_next(other))
        cluster_name(region, other);
    // Clients of some protocols also create and change topics, which only an administrator may.
    bool administers =
        has_trait(AUTHORIZATION) && (uses(KAFKA) || uses(AMQP) || has_trait(ROCKETMQ));
    snprintf(body, sizeof(body), "{\"allowedClusters\":%s,\"adminRoles\":[%s]}", clusters_text(),
             administers ? "\"application\"" : "");
    rest_insist(region, "PUT", body, "/admin/v2/tenants/shop");
    rest_insist(region, "PUT", NULL, SPACE_PATH);
    if (has_trait(AUTHORIZATION)) rights_give(region);
    if (has_trait(AUTHORIZATION) && uses(TRANSACTIONS))  // to find the coordinators, as in Pulsar
        rest_insist(region, "POST", "[\"produce\"]",
                    "/admin/v2/namespaces/pulsar/system/permissions/application");
    for (unsigned f = 0; f < FEATURES; f++) {
        if (uses((enum feature)f) && feature_rows[f].prepare_space)
            feature_rows[f].prepare_space(region);
    }
    elasticity_prepare_space(region);
}

void topic_prepare(unsigned region, unsigned topic) {
    const char *name = topic_names[topic];
    char count[16];
    snprintf(count, sizeof(count), "%u", run.partitions[topic]);
    if (run.partitions[topic])
        rest_insist(region, "PUT", count, TOPIC_PATH "/partitions", name);
    else
        rest_insist(region, "PUT", NULL, TOPIC_PATH, name);
    queues_prepare_topic(region, topic);
    for (enum audience a = ORDERED; a <= TABLE; a++) {
        const struct audience_place place = {region, topic, a};
        if (audience_exists(place)) subscription_create(place, name);
    }
    for (unsigned f = 0; f < FEATURES; f++) {
        if (uses((enum feature)f) && feature_rows[f].prepare_topic)
            feature_rows[f].prepare_topic(region, topic);
    }
    elasticity_prepare_topic(region, topic);
    is_founded[topic][region] = true;
}
