// What the metadata tell about brokers, bookies, namespaces and topics.
#include <stdlib.h>
#include <string.h>

#include "broker/node/listener_table.h"
#include "broker/storage/log/pages/pages.h"
#include "cli/migrate/plan_tree.h"
#include "cli/servers/broker_stores.h"
#include "proto/protobuf/protobuf.h"

// Major versions. Geminga's own are below those of Pulsar that are still in use.
enum { PULSAR_OLDEST = 2, PULSAR_TESTED = 4 };

// Counts the nodes of one kind, and keeps the first as an example.
struct tally {
    size_t count;
    const char *first;
};

static void tally_add(struct plan *plan, struct tally *tally, const char *name) {
    if (tally->count++ == 0) tally->first = rt_arena_text(&plan->arena, rt_bytes_of(name));
}

static void tally_report(struct plan *plan, const struct tally *tally, const char *subject,
                         const char *what, const char *remedy) {
    if (tally->count > 0)
        plan_add_finding(plan, PLAN_OBSTACLE, subject, remedy, "%s: %zu, such as %s", what,
                         tally->count, tally->first);
}

// BROKERS

static void broker_check(struct plan_tree *tree, json_t *id) {
    struct plan *plan = tree->plan;
    json_t *record = plan_tree_json(
        tree, rt_arena_print(&plan->arena, "/loadbalance/brokers/%s", json_string_value(id)));
    const json_t *version = json_object_get(record, "brokerVersionString");
    const char *text =
        json_string_value(version ? version : json_object_get(record, "brokerVersion"));
    long major = text ? strtol(text, NULL, 10) : PULSAR_TESTED;
    bool is_ours = text && major < PULSAR_OLDEST;
    if (record) json_array_append(is_ours ? plan->own_brokers : plan->brokers, id);
    if (!is_ours && major < PULSAR_TESTED)
        plan_add_finding(plan, PLAN_NOTE, json_string_value(id),
                         "Upgrade to Pulsar 4.0 first, or rehearse on a copy.",
                         "it runs Pulsar %s; a cluster of both kinds of brokers is tested with 4.0",
                         text);
    json_decref(record);
}

static void brokers_check(struct plan_tree *tree) {
    size_t i;
    json_t *ids = plan_tree_list(tree, "/loadbalance/brokers"), *id;
    json_array_foreach(ids, i, id) broker_check(tree, id);
    json_decref(ids);
    json_t *state = plan_tree_json(tree, "/pulsar/migration-coordinator/migration");
    const char *phase = json_string_value(json_object_get(state, "phase"));
    if (phase && strcmp(phase, "NOT_STARTED") != 0 && strcmp(phase, "FAILED") != 0)
        plan_add_finding(tree->plan, PLAN_OBSTACLE, "metadata",
                         "Geminga works with ZooKeeper only.",
                         "a migration to another store has begun (phase %s)", phase);
    json_decref(state);
}

// TOPICS

struct topic_tallies {
    struct tally in_hadoop, damaged, paged, long_lists;
};

// Geminga marks the ledgers that it has offloaded to a folder with properties of its own.
static bool is_in_hadoop_format(const struct proto_ml_ledger *ledger) {
    const struct proto_ml_offload_driver *driver = &ledger->offload.driver;
    if (!ledger->offload.complete || !rt_bytes_equal(driver->name, RT_BYTES_LITERAL("filesystem")))
        return false;
    for (size_t i = 0; i < driver->property_count; i++) {
        if (rt_bytes_starts_with(driver->properties[i].key, RT_BYTES_LITERAL("geminga")))
            return false;
    }
    return true;
}

static bool has_hadoop_format(const struct proto_ml_info *info) {
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (is_in_hadoop_format(&info->ledgers[i])) return true;
    }
    return false;
}

// The record of a topic is a child of "persistent", below a namespace of two or three parts.
static bool topic_visit(struct plan_tree *tree, const char *path, unsigned depth, void *context) {
    static const char domain[] = "/persistent/";
    struct topic_tallies *tallies = context;
    const char *name = strrchr(path, '/') + 1;
    if (depth < 4 || strncmp(name - strlen(domain), domain, strlen(domain)) != 0) return depth < 5;
    struct broker_log_record record;
    rt_err err = broker_record_decode(tree->answer.body.data, &tree->answer.arena, &record);
    bool is_in_hadoop = !err && has_hadoop_format(&record.info);
    for (size_t i = 0; !err && i < record.directory.count; i++) {
        struct proto_ml_info places;
        err = proto_pb_decode(&proto_ml_info_message, record.directory.pages[i].places,
                              &tree->answer.arena, &places);
        is_in_hadoop |= !err && has_hadoop_format(&places);
    }
    if (!err && record.directory.count)
        tally_add(tree->plan, &tallies->paged, path);
    else if (!err && record.info.ledger_count > 2 * (size_t)BROKER_PAGE_LEDGERS)
        tally_add(tree->plan, &tallies->long_lists, path);
    if (err) tally_add(tree->plan, &tallies->damaged, path);
    if (is_in_hadoop) tally_add(tree->plan, &tallies->in_hadoop, path);
    tree->plan->topic_count++;
    return false;
}

static bool scalable_topic_visit(struct plan_tree *tree, const char *path, unsigned depth,
                                 void *context) {
    if (depth == 3) tally_add(tree->plan, context, path);
    return depth < 3;
}

static void rollback_report(struct plan *plan, const struct topic_tallies *tallies) {
    if (tallies->paged.count)
        plan_add_finding(plan, json_array_size(plan->brokers) ? PLAN_OBSTACLE : PLAN_NOTE, "topics",
                         "Keep them on Geminga's brokers, or shorten their retention until their "
                         "pages are trimmed.",
                         "that list ledgers in pages, and cannot go back to Apache's brokers: %zu, "
                         "such as %s",
                         tallies->paged.count, tallies->paged.first);
    if (tallies->long_lists.count)
        plan_add_finding(plan, PLAN_NOTE, "topics",
                         "Set managedLedgerPageLedgers=0 for as long as you may want to go back.",
                         "with more than %d ledgers, which get pages once Apache's last broker has "
                         "left, and then cannot go back: %zu, such as %s",
                         2 * BROKER_PAGE_LEDGERS, tallies->long_lists.count,
                         tallies->long_lists.first);
}

static void topics_check(struct plan_tree *tree) {
    struct topic_tallies tallies = {0};
    struct tally scalable = {0};
    plan_tree_walk(tree, "/managed-ledgers", topic_visit, &tallies);
    plan_tree_walk(tree, "/topics", scalable_topic_visit, &scalable);
    tally_report(tree->plan, &tallies.in_hadoop, "topics",
                 "with ledgers that the driver filesystem has offloaded in Hadoop's format",
                 "Keep Apache's brokers until retention has deleted these ledgers, and offload "
                 "with another driver meanwhile.");
    tally_report(tree->plan, &tallies.damaged, "topics", "whose record cannot be decoded",
                 "See whether Apache's brokers can load them.");
    rollback_report(tree->plan, &tallies);
    tally_report(tree->plan, &scalable, "topics", "scalable ones of Pulsar 5",
                 "Move their clients to partitioned topics, and delete them.");
}

// NAMESPACES

static bool namespace_visit(struct plan_tree *tree, const char *path, unsigned depth,
                            void *context) {
    json_t *record = NULL;
    if (depth < 2 || !tree->answer.body.data.size ||
        rt_json_parse(tree->answer.body.data, &record, NULL))
        return depth < 3;
    const char *filters = json_string_value(
        json_object_get(json_object_get(record, "entryFilters"), "entryFilterNames"));
    if (filters && *filters && strcmp(filters, "jms") != 0)  // its selectors are built in
        tally_add(tree->plan, context, path + sizeof("/admin/policies"));
    json_decref(record);
    tree->plan->namespace_count++;
    return false;
}

static void namespaces_check(struct plan_tree *tree) {
    struct tally filtered = {0};
    plan_tree_walk(tree, "/admin/policies", namespace_visit, &filtered);
    tally_report(
        tree->plan, &filtered, "namespaces",
        "with entry filters, whose consumers would get every message",
        "Filter in the consumers, and run `pulsar-admin namespaces remove-entry-filters`.");
}

// BOOKIES

static bool underreplicated_ledger_visit(struct plan_tree *tree, const char *path, unsigned depth,
                                         void *context) {
    (void)depth;
    if (strstr(path, "/urL")) tally_add(tree->plan, context, strrchr(path, '/') + 1);
    return true;
}

static void bookies_list(struct plan_tree *tree, const char *path) {
    size_t i;
    json_t *ids = plan_tree_list(tree, path), *id;
    json_array_foreach(ids, i, id) {
        if (strcmp(json_string_value(id), "readonly") != 0)
            json_array_append(tree->plan->bookies, id);
    }
    json_decref(ids);
}

static void bookies_check(struct plan_tree *tree, const char *root) {
    struct plan *plan = tree->plan;
    struct tally marked = {0};
    bookies_list(tree, rt_arena_print(&plan->arena, "%s/available", root));
    bookies_list(tree, rt_arena_print(&plan->arena, "%s/available/readonly", root));
    plan_tree_walk(tree, rt_arena_print(&plan->arena, "%s/underreplication/ledgers", root),
                   underreplicated_ledger_visit, &marked);
    tally_report(plan, &marked, "ledgers", "that lack copies",
                 "Wait for auto-recovery before a bookie is replaced.");
    if (plan_tree_read(tree, rt_arena_print(&plan->arena, "%s/underreplication/disable", root)))
        plan_add_finding(plan, PLAN_OBSTACLE, "bookies",
                         "Run `bookkeeper shell autorecovery -enable`.",
                         "auto-recovery is switched off, so a drain would copy nothing");
    if (plan_tree_read(tree, rt_arena_print(&plan->arena, "%s/LAYOUT", root)) &&
        strstr(rt_arena_text(&plan->arena, tree->answer.body.data), "MSLedgerManagerFactory"))
        plan_add_finding(plan, PLAN_OBSTACLE, "bookies", NULL,
                         "the ledger manager MSLedgerManagerFactory is not supported");
}

// THE THREE STORES

static const char *address_setting_as_flag(struct plan *plan, const char *key,
                                           const char *old_key) {
    const char *value = json_string_value(json_object_get(plan->addresses, key));
    if (!value) value = json_string_value(json_object_get(plan->addresses, old_key));
    return rt_arena_print(&plan->arena, "--%s=%s", key, value ? value : "");
}

// The metadata addresses come from the running broker. TLS and logins come from broker.conf, or
// only from the environment if that file is invalid.
static rt_err config_load(struct plan *plan, struct broker_config *config, struct rt_why *why) {
    const char *const flags[] = {
        address_setting_as_flag(plan, "metadataStoreUrl", "zookeeperServers"),
        address_setting_as_flag(plan, "configurationMetadataStoreUrl", "configurationStoreServers"),
        address_setting_as_flag(plan, "bookkeeperMetadataServiceUri",
                                "bookkeeperMetadataServiceUri")};
    struct rt_config_source source = {.file = plan->files[PLAN_BROKER],
                                      .environment = plan->environment,
                                      .argc = 3,
                                      .argv = flags};
    struct rt_config_report report = {0};
    rt_err err = broker_node_config_load(config, &source, &report);
    if (err && source.file) {
        rt_config_fini(&broker_options, config);
        source.file = NULL;
        err = broker_node_config_load(config, &source, &report);
    }
    rt_config_report_fini(&report);
    if (err)
        return rt_why_set(why, err,
                          "the broker's addresses or the variables of this command are refused");
    return cli_broker_stores_resolve(config, why);
}

static const char *text_copy_to_arena(struct plan *plan, const char *text) {
    return text ? rt_arena_text(&plan->arena, rt_bytes_of(text)) : NULL;
}

static void stores_read(struct plan *plan, const struct broker_config *config) {
    const struct broker_config_locations *stores = &config->locations;
    struct plan_tree tree;
    if (plan_tree_open(&tree, plan, config, BROKER_STORE_LOCAL,
                       *plan->metadata_url ? plan->metadata_url : config->metadata)) {
        brokers_check(&tree);
        topics_check(&tree);
        if (!stores->shared) namespaces_check(&tree);
        if (!stores->ledger_servers) bookies_check(&tree, broker_config_ledgers(config));
        plan_tree_close(&tree);
    }
    if (stores->shared &&
        plan_tree_open(&tree, plan, config, BROKER_STORE_CONFIGURATION, stores->shared)) {
        namespaces_check(&tree);
        plan_tree_close(&tree);
    }
    if (stores->ledger_servers &&
        plan_tree_open(&tree, plan, config, BROKER_STORE_LEDGERS, stores->ledger_servers)) {
        bookies_check(&tree, broker_config_ledgers(config));
        plan_tree_close(&tree);
    }
}

void plan_read_metadata(struct plan *plan) {
    struct rt_why why = {{0}};
    struct broker_config *config = RT_NEW(struct broker_config);
    if (config_load(plan, config, &why)) {
        plan_add_finding(
            plan, PLAN_OBSTACLE, "metadata",
            "Geminga works with ZooKeeper. docs/from-pulsar.md has the way from a standalone.",
            "%s", why.text);
    } else {
        plan->metadata_servers = text_copy_to_arena(plan, config->metadata);
        plan->shared_servers = text_copy_to_arena(plan, config->locations.shared);
        plan->ledger_servers = text_copy_to_arena(plan, config->locations.ledger_servers);
        stores_read(plan, config);
    }
    cli_broker_stores_free(config);
    rt_config_fini(&broker_options, config);
    rt_free(config);
}
