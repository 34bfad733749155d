// The brokers of the cluster and their dynamic options: docs/protocols/pulsar-admin.md, 4.
#include <inttypes.h>
#include <string.h>

#include "broker/auth/tables/user_mirror.h"
#include "broker/config/stores.h"
#include "broker/http/call/call.h"
#include "broker/http/cluster/stores.h"
#include "broker/features/upkeep/upkeep.h"
#include "broker/service/reach/reach.h"
#include "runtime/config/config_shown.h"

// BROKERS AND THEIR STATE

json_t *admin_broker_ids(struct admin_call *call) {
    struct broker_peers *peers = broker_owners_peers(call->site->owners);
    const char *own = admin_broker_id(call->admin);
    json_t *ids = json_pack("[s]", own);
    for (const struct broker_peer *peer = peers->items; peer; peer = peer->hh.next) {
        if (broker_peers_find(peers, peer->id) && strcmp(peer->id, own) != 0)
            json_array_append_new(ids, json_string(peer->id));
    }
    return ids;
}

static void get_brokers(struct admin_call *call) {
    admin_reply_json(call, admin_broker_ids(call));
}

static void get_leader(struct admin_call *call) {
    const struct broker_peers *peers = broker_owners_peers(call->site->owners);
    const struct broker_peer *leader = broker_peers_leader(peers);
    struct broker_urls urls;
    if (!leader) return admin_refuse(call, 404, "Couldn't find leader broker");
    (void)broker_urls_read(leader->record, "", call->arena, &urls);
    admin_reply_json(call, json_pack("{s:s, s:s}", "brokerId", leader->id, "serviceUrl",
                                     urls.web[0] ? urls.web : urls.web_tls));
}

static void bundle_add(json_t *all, const char *name) {
    if (name)
        json_object_set_new(all, name,
                            json_pack("{s:s, s:b, s:b}", "broker_assignment", "shared",
                                      "is_controlled", 0, "is_active", 1));
}

// The bundles of this broker are current, those of other brokers are from their last load report.
static void get_bundles(struct admin_call *call) {
    const char *broker = admin_param(call, "broker");
    const struct broker_peers *peers = broker_owners_peers(call->site->owners);
    const struct broker_peer *peer = broker_peers_find(peers, broker);
    json_t *all = json_object();
    if (strcmp(broker, admin_broker_id(call->admin)) == 0) {
        size_t count;
        const char **names =
            broker_owners_list_held_bundles(call->site->owners, call->arena, &count);
        for (size_t i = 0; i < count; i++) bundle_add(all, names[i]);
    } else if (peer) {
        const json_t *bundles = json_object_get(peer->record, "bundles");
        for (size_t i = 0; i < json_array_size(bundles); i++)
            bundle_add(all, json_string_value(json_array_get(bundles, i)));
    } else {
        json_decref(all);
        return admin_refuse(call, 404, "There is no such broker");
    }
    admin_reply_json(call, all);
}

static void get_version(struct admin_call *call) {
    admin_reply_text(call, 200, admin_version(call->admin));
}

static void get_ready(struct admin_call *call) {
    bool is_ready =
        call->site && !admin_is_closing(call->admin) && !broker_reach_problem(call->site->service);
    admin_reply_text(call, is_ready ? 200 : 503, is_ready ? "ok" : "not ready");
}

static void get_internal_config(struct admin_call *call) {
    const char *metadata = call->site->metadata;
    const char *ledgers = broker_config_ledgers(call->site->config);
    const struct broker_config_locations *stores = &call->site->config->locations;
    const char *shared = stores->shared ? stores->shared : metadata;
    json_t *uri = json_sprintf("zk+hierarchical://%s%s",
                               stores->ledger_servers ? stores->ledger_servers : metadata, ledgers);
    admin_reply_json(call, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "metadataStoreUrl", metadata,
                                     "zookeeperServers", metadata, "configurationMetadataStoreUrl",
                                     shared, "configurationStoreServers", shared, "ledgersRootPath",
                                     ledgers, "bookkeeperMetadataServiceUri", uri));
}

static void backlogs_check(struct admin_call *call) {
    broker_upkeep_check_backlogs(call->site->topics);
}

static void get_backlog_check(struct admin_call *call) {
    admin_visit_all(call, backlogs_check, admin_reply_empty);
}

// DYNAMIC OPTIONS. The record /admin/configuration maps option names to texts and applies to all
// brokers.

static void get_dynamic_option_names(struct admin_call *call) {
    json_t *names = json_array();
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        if (option->reloadable) json_array_append_new(names, json_string(option->name));
    }
    for (size_t i = 0; i < BROKER_OPTIONS_ADJUSTABLE; i++)
        json_array_append_new(names, json_string(broker_options_adjustable[i]));
    admin_reply_json(call, names);
}

static void get_runtime_config(struct admin_call *call) {
    json_t *values = json_object();
    for (size_t i = 0; i < broker_options.count; i++) {
        const struct rt_option *option = &broker_options.options[i];
        struct rt_buf text = {0};
        const char *config = (const char *)call->site->config;
        if (option->type == RT_OPTION_SIZE)  // scripts expect a plain number
            rt_buf_print(&text, "%" PRIu64,
                         *(const uint64_t *)(const void *)(config + option->offset));
        else
            rt_config_get_shown(option, config, &text);
        json_object_set_new(values, option->name, json_stringn((const char *)text.data, text.size));
        rt_buf_fini(&text);
    }
    admin_reply_json(call, values);
}

static void on_dynamic_options_read(struct admin_call *call, rt_err err) {
    json_t *values = admin_record_or_empty(call, err);
    json_object_del(values, BROKER_FORMER_STORES);
    if (values) admin_reply_json(call, json_incref(values));
}

static void get_dynamic_options(struct admin_call *call) {
    if (admin_path_set(call, "/admin/configuration")) admin_read(call, on_dynamic_options_read);
}

// Checks that the option is dynamic. Returns false after refusing the call, with `verb` in the
// reason.
static bool may_change(struct admin_call *call, const char *verb) {
    const char *name = admin_param(call, "name");
    const struct rt_option *option = rt_config_option(&broker_options, name);
    bool may = option && option->reloadable;
    for (size_t i = 0; !may && i < BROKER_OPTIONS_ADJUSTABLE; i++)
        may = strcmp(broker_options_adjustable[i], name) == 0;
    if (!may) admin_refuse(call, 412, "Can't %s non-dynamic configuration", verb);
    return may;
}

// Pulsar answers 200 with an empty body here, and clients accept nothing else.
static void on_dynamic_option_written(struct admin_call *call, rt_err err) {
    if (err) return admin_refuse_err(call, err, NULL);
    admin_reply_text(call, 200, "");
}

static bool dynamic_option_set(struct admin_call *call, json_t *record) {
    struct rt_bytes value = admin_param_text(call, "value");
    json_object_set_new(record, admin_param(call, "name"),
                        json_stringn((const char *)value.data, value.size));
    return true;
}

// Returns whether the call sets another load manager, which would give bundles a second owner.
static bool changes_load_manager(struct admin_call *call) {
    const char *own = broker_owners_can_transfer(call->site->owners) ? BROKER_EXTENSIBLE_MANAGER
                                                                     : BROKER_MODULAR_MANAGER;
    return strcmp(admin_param(call, "name"), "loadManagerClassName") == 0 &&
           !rt_bytes_equal(admin_param_text(call, "value"), rt_bytes_of(own));
}

// Refuses, and returns false for, a value that would prevent the broker's start if it were in
// broker.conf.
static bool option_value_is_valid(struct admin_call *call) {
    const struct rt_option *option = rt_config_option(&broker_options, admin_param(call, "name"));
    struct rt_why why = {{0}};
    // Accepts any value for a boolean option: Pulsar's Go client sets one to arbitrary text and
    // expects success. Brokers ignore such a value.
    if (!option || option->type == RT_OPTION_BOOL) return true;
    struct broker_config *scratch = rt_arena_zero(call->arena, 1, sizeof(*scratch));
    rt_config_defaults(&broker_options, scratch);
    rt_err err = rt_config_set(option, scratch,
                               rt_arena_text(call->arena, admin_param_text(call, "value")), &why);
    rt_config_fini(&broker_options, scratch);
    if (err) admin_refuse(call, 412, "Invalid dynamic-config value: %s", why.text);
    return !err;
}

static bool is_store_option(const char *name) {
    return broker_store_option_kind(rt_config_option(&broker_options, name)) != 0;
}

static void post_store_options(struct admin_call *call) {
    if (admin_body_parse(call)) admin_stores_change(call, json_incref(call->body), true);
}

static void post_dynamic_option(struct admin_call *call) {
    const char *name = admin_param(call, "name");
    if (is_store_option(name))
        return admin_stores_change(
            call, json_pack("{s:o}", name, rt_json_text(admin_param_text(call, "value"))), false);
    if (changes_load_manager(call))
        return admin_refuse(call, 412,
                            "The load manager cannot be changed while brokers run: a bundle could "
                            "get two owners. Stop all brokers and change their configuration");
    if (may_change(call, "update") && option_value_is_valid(call) &&
        admin_path_set(call, "/admin/configuration"))
        admin_update_or_create(call, dynamic_option_set, on_dynamic_option_written);
}

static bool dynamic_option_remove(struct admin_call *call, json_t *record) {
    json_object_del(record, admin_param(call, "name"));
    return true;
}

// `names` is a comma-separated list of options.
static void store_options_reset(struct admin_call *call, const char *names) {
    json_t *changes = json_object();
    for (const char *at = names; *at; at += *at == ',') {
        const size_t size = strcspn(at, ",");
        json_object_setn_new_nocheck(changes, at, size, json_null());
        at += size;
    }
    admin_stores_change(call, changes, strchr(names, ',') != NULL);
}

static void delete_dynamic_option(struct admin_call *call) {
    const char *name = admin_param(call, "name");
    if (is_store_option(name) || strchr(name, ',')) return store_options_reset(call, name);
    if (may_change(call, "delete") && admin_path_set(call, "/admin/configuration"))
        admin_update_or_create(call, dynamic_option_remove, on_dynamic_option_written);
}

// The broker closes its topics at its own pace, so maxConcurrentUnloadPerSec has no effect.
static void post_shutdown(struct admin_call *call) {
    if (!admin_stop(call->admin))
        return admin_refuse(call, 405, "This server does not stop by request; send it SIGTERM");
    rt_log_info("broker", "stopping by request role=%s", call->role ? call->role : "none");
    admin_reply_empty(call);
}

#define B "/admin/v2/brokers"
// Serves the user table to a proxy. A broker that has stepped aside refuses, because its copy may
// be outdated.
static void get_user_mirror(struct admin_call *call) {
    const char *buckets = rt_http_query(call->http, "buckets");
    const bool is_proxy = !call->proxy && broker_auth_is_proxy(call->site->auth, call->role);
    struct rt_buf answer = {0};
    if (!is_proxy && !admin_is_superuser(call)) return admin_deny(call, ADMIN_SUPERUSER);
    rt_err err = broker_reach_problem(call->site->service)
                     ? RT_EUNREACHABLE
                     : broker_user_mirror_serve(broker_auth_tables(call->site->auth),
                                                rt_bytes_of(buckets ? buckets : ""), &answer);
    if (err == RT_EINVAL)
        admin_refuse(call, 400, "The parameter buckets is malformed");
    else if (err)
        admin_refuse(call, 503, "The broker does not know the users now");
    else
        admin_reply(call, 200, "application/octet-stream", rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
}

static const struct admin_route routes[] = {
    {"GET", BROKER_USER_MIRROR_PATH, ADMIN_KNOWN, get_user_mirror,
     .help = "Get the users' hashes in the form that geminga proxy copies"},
    {"GET", B, ADMIN_SUPERUSER, get_brokers, .help = "List the active brokers of this cluster"},
    {"GET", B "/:cluster", ADMIN_SUPERUSER, get_brokers,
     .help = "List the active brokers of a cluster"},
    {"GET", B "/:cluster/:broker/ownedNamespaces", ADMIN_SUPERUSER, get_bundles,
     .help = "Get the bundles that a broker owns"},
    {"GET", B "/leaderBroker", ADMIN_SUPERUSER, get_leader,
     .help = "Get the leader of the brokers"},
    {"POST", B "/shutdown", ADMIN_SUPERUSER, post_shutdown,
     .help = "Stop this broker. Its topics move to other brokers"},
    {"GET", B "/version", ADMIN_ANYBODY, get_version, .help = "Get the version of this broker"},
    {"GET", B "/ready", ADMIN_ANYBODY, get_ready,
     .help = "Answers ok while the broker serves requests"},
    {"GET", B "/internal-configuration", ADMIN_SUPERUSER, get_internal_config,
     .help = "Get the addresses of the metadata service and the bookies"},
    {"GET", B "/backlog-quota-check", ADMIN_SUPERUSER, get_backlog_check,
     .help = "Enforce the backlog quotas now"},
    {"GET", B "/configuration", ADMIN_SUPERUSER, get_dynamic_option_names,
     .help = "List the options that can be changed at run time"},
    {"GET", B "/configuration/values", ADMIN_SUPERUSER, get_dynamic_options,
     .help = "Get the options that were changed at run time"},
    {"GET", B "/configuration/runtime", ADMIN_SUPERUSER, get_runtime_config,
     .help = "Get all options with their current values. Secrets are shown as ***"},
    {"POST", B "/configuration/:name/:value", ADMIN_SUPERUSER, post_dynamic_option,
     sizeof(struct stores_call), .help = "Change an option at run time"},
    {"POST", B "/configuration", ADMIN_SUPERUSER, post_store_options, sizeof(struct stores_call),
     .help = "Change several options of the offload store and of backups in one step"},
    {"POST", ADMIN_STORES_TRIAL_PATH, ADMIN_SUPERUSER, admin_stores_try, sizeof(struct stores_call),
     .help = "Try such a change on this broker. Brokers ask each other for this"},
    {"DELETE", B "/configuration/:name", ADMIN_SUPERUSER, delete_dynamic_option,
     sizeof(struct stores_call), .help = "Reset an option that was changed at run time"},
};
const struct admin_table admin_brokers = ADMIN_TABLE(routes);
