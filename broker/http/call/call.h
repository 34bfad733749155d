// One request to the admin API, from its route to its answer. Private to broker/http.
//
// TO ADD A ROUTE write a handler and a row in the table of its subject's file; a new file's table
// is named in admin.c. A handler ends with exactly one answer, now or in a later turn, and must not
// touch the call after it.
//
//     static void get_thing(struct admin_call *call) {
//         if (!admin_path_set(call, "/admin/things/%s", admin_param(call, "thing"))) return;
//         admin_read(call, thing_read);
//     }
//     static void thing_read(struct admin_call *call, rt_err err) {
//         if (err) return admin_refuse_err(call, err, "Thing does not exist");
//         admin_reply_json(call, ...);
//     }
//     {"GET", "/admin/v2/things/:thing", ADMIN_SUPERUSER, get_thing, .help = "..."},
//
// Patterns are those of runtime/http/http.h; a slash at the end of a path is ignored. `need` is the
// operation in Pulsar's terms (operations.h), and access.c decides which roles may perform it. A
// handler that needs more state than struct admin_call embeds it as the first member of its own
// struct, gives the size of this struct in the row (`call_size`; zeroed), and gets back to it with
// rt_container_of.
//
// Handlers access the metadata with the functions below instead of meta_record_*, because these end
// after 30 s at the latest and when the broker closes.
#ifndef GEMINGA_BROKER_HTTP_CALL_CALL_H
#define GEMINGA_BROKER_HTTP_CALL_CALL_H

#include "broker/http/call/admin.h"
#include "broker/http/call/operations.h"
#include "broker/service/manage/steps.h"

struct admin_call;
struct admin_forward;
struct broker_peer_client;
struct admin_bundle_calls;
typedef void admin_handler(struct admin_call *call);
typedef void admin_step(struct admin_call *call, rt_err err);
typedef bool admin_change(struct admin_call *call, json_t *value);

struct admin_route {
    const char *method, *pattern;
    enum admin_need need;  // before `run`, so that a row without it does not compile
    admin_handler *run;
    size_t call_size;  // 0: that of struct admin_call
    const char *help;
};

struct admin_table {
    const struct admin_route *routes;
    size_t count;
};
#define ADMIN_TABLE(routes) \
    { (routes), sizeof(routes) / sizeof((routes)[0]) }

struct admin_call {
    struct broker_admin *admin;
    const struct broker_admin_site *site;
    struct rt_http_request *http;
    const struct admin_route *route;
    const char *role;                // role of the client; NULL: not authenticated
    const char *proxy;               // role of the proxy that has forwarded the request; NULL: none
    struct broker_role_lists lists;  // the roles in the tokens of the two
    struct broker_identity identity;  // what the credentials of the request have proven
    struct rt_arena *arena;
    json_t *body;               // after admin_body_parse
    json_t *result;             // collected over several steps; released when the call ends
    struct broker_steps steps;  // the path for the next step on the metadata, and its results
    char **spaces;              // result of admin_list_spaces
    size_t space_count;
    // Called when the broker stops, to end a transfer soon. It must not answer at once. May be
    // NULL.
    admin_handler *cancel;
    // For the audit log: what was changed, or the rule that has refused the call. It has no secrets
    // and lives in the arena. May be NULL.
    const char *audit_detail;

    unsigned shard;                    // index of the loop that the call is on, see OTHER LOOPS
    struct rt_list link;               // private from here
    struct broker_login_check *login;  // NULL: none is under way
    const struct broker_permit *permit;    // the check of the route, until it is answered
    json_t *tenant_record, *space_record;  // that have permitted the route; held
    struct rt_task travel;
    admin_handler *arrived, *each, *then;
    admin_handler *branch_answered;  // NULL: the call is no branch
    // Request to another broker that is under way (forward.h); NULL: none.
    struct admin_forward *forward;
    struct admin_bundle_calls *shares;  // state of a call about bundles (shares.h)
    const char *exists;                 // reason of the refusal by admin_replace_default
    const char *location;               // value of the Location header; NULL: none
    struct admin_answer {               // set on another loop, sent on the first
        int status;
        const char *type;
        struct rt_bytes body;
        bool refuses;  // `body` is the reason of a refusal
    } answer;
    bool is_on_other_loop, is_identified;
    admin_step *next, *updated;
    admin_change *change;
    json_t *put, *record;
    const char *bundles_of;  // tenant/namespace
    const char *spaces_of;   // tenant, while its namespaces are listed
    char **clusters;         // tenant's children that are clusters
    size_t cluster_count, space_at;
    char **tenants;  // NULL follows the last; those that admin_list_all_spaces has not listed yet
    admin_handler *listed_all;
    char *const *deletes;
    size_t deletes_left;
    bool has_local;
};

// Returns the number of paths that Pulsar's first API has for this pattern of /admin/v2, at most 2,
// and the paths in `old`. See old_paths.c.
size_t admin_old_paths(const char *pattern, struct rt_arena *arena, const char *old[2]);
// The path has a cluster before the namespace.
bool admin_path_is_old(const struct admin_call *call);

// READING THE REQUEST. Texts live in the call's arena.
// The parameter must be in the route's pattern. On old paths `namespace` is "cluster/namespace".
const char *admin_param(struct admin_call *call, const char *name);
const char *admin_namespace(struct admin_call *call);  // :tenant/:namespace
// Decodes a parameter as Java's URLEncoder encodes it, with '+' for a space. For topics,
// subscriptions and free text.
struct rt_bytes admin_param_text(struct admin_call *call, const char *name);
const char *admin_query(struct admin_call *call, const char *name);  // NULL: absent
// Returns the parameter as it is in the path, still encoded.
struct rt_bytes admin_raw_param(struct admin_call *call, const char *name);
// Returns :subscription of the path. On routes of topics pulsar-admin encodes it twice, so it is
// decoded twice there, as in Pulsar.
struct rt_bytes admin_subscription(struct admin_call *call);
bool admin_query_is_true(struct admin_call *call, const char *name, bool fallback);
// Whether this parameter of the path or the query is a whole number, empty or absent. Returns false
// after refusing the call with 400.
bool admin_is_number(struct admin_call *call, const char *name);
// Reads a parameter of the query into `number`, which is unchanged if the parameter is absent.
// Returns false after refusing the call with 400.
bool admin_query_number(struct admin_call *call, const char *name, uint64_t min, uint64_t max,
                        uint64_t *number);
// Parses the body; call->body is NULL if it is empty or null. Returns false after refusing the call
// with 400.
bool admin_body_parse(struct admin_call *call);
// Checks the body and replaces it by the completed value (shapes.h). Returns false after refusing
// the call with 400 or 412.
struct broker_value_shape;
bool admin_body_shape_check(struct admin_call *call, const struct broker_value_shape *shape);
// Builds the full topic name from :domain, :tenant, :namespace and :topic. The path may have
// `persistent` or `non-persistent` instead of :domain. Returns false after refusing the call with
// 412.
bool admin_topic_require(struct admin_call *call, struct broker_name *name);
// Like admin_topic_require, but returns false without refusing the call.
bool admin_topic_parse(struct admin_call *call, struct broker_name *name);
// Whether a name has only letters, digits and -=:._ as required for tenants, namespaces and
// clusters.
bool admin_name_is_valid(const char *name);

// Returns the ids of the registered brokers, this one first. Only on the first loop.
json_t *admin_broker_ids(struct admin_call *call);

// METADATA. These functions work on the record at call->steps.path. `next` runs once, and never
// before the function has returned.
void admin_steps_init(struct admin_call *call);  // when the call begins
// Sets call->steps.path. Returns false after refusing the call with 412, if a part of the path is
// invalid ("..", "").
bool admin_path_set(struct admin_call *call, const char *format, ...) RT_PRINTF(2, 3);
// Like admin_path_set, for the record of the namespace that the call names, which has its policies.
bool admin_namespace_path_set(struct admin_call *call);
bool admin_tenant_path_set(struct admin_call *call);   // for the record of :tenant
bool admin_cluster_path_set(struct admin_call *call);  // for the record of :cluster
void admin_read(struct admin_call *call, admin_step *next);
void admin_list(struct admin_call *call, admin_step *next);
// Checks the client's permission in a namespace, or in the tenant if `space` is "". `next` gets the
// result of broker_permit_ask. The arguments must point into the call's arena.
void admin_permit(struct admin_call *call, struct rt_bytes tenant, struct rt_bytes space,
                  const struct broker_access_request *request, admin_step *next);
void admin_permit_ask(struct admin_call *call, const struct broker_permit *permit,
                      admin_step *next);  // the same for any role
// Returns the listed names, decoded and sorted.
json_t *admin_names(struct admin_call *call);
// Returns the listed names as they are stored, followed by NULL, in the call's arena.
char **admin_stored_names(struct admin_call *call);
bool admin_has_name(const struct admin_call *call, const char *name);  // among the stored names
// Last step after admin_list: answers with admin_names, which are none if the record is missing.
void admin_reply_names(struct admin_call *call, rt_err err);
// Lists all namespaces of a tenant into call->spaces: "namespace" or "cluster/namespace". Borrows
// `tenant`.
void admin_list_spaces(struct admin_call *call, const char *tenant, admin_step *next);
// Lists the namespaces of all tenants into call->result, an array of "tenant/namespace". Refuses
// the call after an error.
void admin_list_all_spaces(struct admin_call *call, admin_handler *next);
void admin_create(struct admin_call *call, const json_t *value, admin_step *next);
// Creates or replaces the record; takes ownership of `value`.
void admin_put(struct admin_call *call, json_t *value, admin_step *next);
void admin_delete(struct admin_call *call, admin_step *next);
// Reads a record, calls `change` with its JSON object and writes it. If the record was changed
// meanwhile, everything is repeated. `change` returns false if it has refused the call.
void admin_update(struct admin_call *call, admin_change *change, admin_step *next);
// As admin_update, but creates a missing record from {}.
void admin_update_or_create(struct admin_call *call, admin_change *change, admin_step *next);
// Handles a PUT of a tenant or namespace that already exists. A standalone creates public and
// public/default itself, but scripts for Pulsar's standalone PUT them. So for these two, the first
// PUT overwrites the record with call->body. If the record was already changed, or the name is
// another, the call is refused with 409 and the reason `exists`.
void admin_replace_default(struct admin_call *call, const char *exists);
// Deletes records one after the other, children before parents. Missing records are skipped. The
// paths live in the call's arena.
void admin_delete_all(struct admin_call *call, char *const *paths, size_t count, admin_step *next);
// Converts the result of reading a namespace's record: RT_ENOTFOUND becomes RT_OK for namespaces
// that need no record.
rt_err admin_namespace_err(struct admin_call *call, rt_err err);
// Returns the record that was read, to be released by the caller. If it is not a JSON object,
// refuses the call with 500 and returns NULL.
json_t *admin_record(struct admin_call *call);
// These take the result of admin_read, and return the record, which the call owns until it gets the
// next one. They return NULL after refusing the call. They differ for a missing record: the reason
// `not_found`; the reason of admin_finish_namespace; an empty object.
json_t *admin_found_record(struct admin_call *call, rt_err err, const char *not_found);
json_t *admin_namespace_record(struct admin_call *call, rt_err err);
json_t *admin_record_or_empty(struct admin_call *call, rt_err err);

// OTHER LOOPS. Topics live on several loops (broker/types/topic_loop.h). A call begins and ends on
// the first loop, and may use the functions above only there. In between it can visit other loops.
// call->site belongs to the current loop; objects of other loops must not be touched.
//
// admin_visit continues with `arrived` on the loop `shard`, at once if the call is already there.
void admin_visit(struct admin_call *call, unsigned shard, admin_handler *arrived);
// Runs `each` on all loops, one after the other, then `then` on the first loop.
void admin_visit_all(struct admin_call *call, admin_handler *each, admin_handler *then);
// Returns the loop of a namespace's non-persistent topics.
unsigned admin_shard_of_namespace(const struct admin_call *call, const char *tenant,
                                  const char *space);

// BRANCHES. A branch does one part of a call, in parallel with other branches and on any loop,
// while the call waits on the first loop. It is used like a call, but its answer is stored in
// `answer` instead of being sent. `answered` then runs on the first loop, in a later turn. Branches
// share the request and `body`, and must not change them. They must not use rt_http_param or
// rt_http_query, which allocate in the request.
void admin_branch_begin(struct admin_call *branch, const struct admin_call *call,
                        struct rt_arena *arena, admin_handler *answered);
void admin_branch_end(struct admin_call *branch);  // after `answered`; releases its `result`

// ANSWERING. A call is answered exactly once, from any loop.
void admin_reply(struct admin_call *call, int status, const char *type, struct rt_bytes body);
void admin_reply_json(struct admin_call *call, json_t *value);  // 200; takes ownership of the value
void admin_reply_text(struct admin_call *call, int status, const char *text);
void admin_reply_empty(struct admin_call *call);  // 204
void admin_refuse(struct admin_call *call, int status, const char *format, ...) RT_PRINTF(3, 4);
// `not_found` is the reason for RT_ENOTFOUND; the reason for other errors is built in.
void admin_refuse_err(struct admin_call *call, rt_err err, const char *not_found);
// Last step of a call: answers 204 or the error.
void admin_finish(struct admin_call *call, rt_err err);
// As admin_finish, after a step on the record of :namespace or :tenant. If it was not found, the
// reason of the 404 says whether the tenant or the namespace is missing.
void admin_finish_namespace(struct admin_call *call, rt_err err);
// Ends the call without an answer. The caller has to answer the returned request. Only on the first
// loop.
struct rt_http_request *admin_take_request(struct admin_call *call);

// access.c: identifies the role of the client and decides whether it may use the route. Then runs
// the handler or refuses the call.
void admin_access(struct admin_call *call);
// audit.c: writes a line if the answer refuses a known client, or if the route changes something.
void admin_audit(struct admin_call *call, int status);
// Returns whether the client is a superuser. If a proxy has forwarded the call, it must be one too.
bool admin_is_superuser(const struct admin_call *call);
// Whether metricsRoles names the role of the client.
bool admin_is_metrics_role(const struct admin_call *call);
// Whether a rule denies the client the action on the topic with this full name. Listings omit
// topics that the client may not look up, including those named after a hidden group. Any loop.
bool admin_is_denied(const struct admin_call *call, enum broker_action action,
                     struct rt_bytes topic);
// Whether the client may see a subscription of the topic. It may, unless the subscription belongs
// to a group that it may not describe. Every answer that lists subscriptions or cursors checks
// this. Any loop.
bool admin_sees_subscription(const struct admin_call *call, const struct broker_name *topic,
                             struct rt_bytes subscription);
// Removes the subscriptions that the client may not see from an object whose keys are
// subscriptions.
void admin_subscriptions_filter(const struct admin_call *call, const struct broker_name *topic,
                                json_t *subscriptions);
// Refuses with 401 or 403, as Pulsar does.
void admin_deny(struct admin_call *call, enum admin_need need);

// The server (admin.c).
struct broker_admin_guest *admin_guest(const struct broker_admin *admin);  // or NULL
const struct broker_peer_client *admin_peers(const struct broker_admin *admin);
const char *admin_version(const struct broker_admin *admin);
uint64_t admin_uptime_ms(const struct broker_admin *admin);
// Begins the broker's shutdown. Returns false if this process does not allow that, or is already
// stopping.
bool admin_stop(struct broker_admin *admin);
bool admin_is_closing(const struct broker_admin *admin);
void admin_call_ended(struct broker_admin *admin);

// The tables of routes, one for each file.
const struct admin_table *const *admin_tables(size_t *count);
extern const struct admin_table admin_plain, admin_lookup, admin_clusters, admin_tenants,
    admin_tenant_limits, admin_namespaces, admin_bundle_routes, admin_local, admin_policies,
    admin_permissions, admin_brokers, admin_bookies, admin_resource_groups;
extern const struct admin_table admin_topics, admin_partitions, admin_inspecting,
    admin_subscriptions, admin_positions, admin_messages, admin_metrics, admin_topic_policies,
    admin_schemas, admin_topic_properties, admin_spaces, admin_heartbeat, admin_broker_stats,
    admin_backlog, admin_publishing, admin_load_reports, admin_hash_positions, admin_bundle_split,
    admin_isolation, admin_compaction, admin_offload, admin_offload_scan, admin_console,
    admin_console_files, admin_topic_summaries, admin_bookie_status, admin_metadata_servers,
    admin_websocket, admin_topic_transactions, admin_transactions, admin_packages;
extern const struct admin_table admin_halves, admin_mqtt, admin_amqp;
extern const struct admin_table admin_tracing, admin_backups;
extern const struct admin_table admin_dead_letters, admin_decisions;
// The handlers of these tables run as soon as a request's headers have arrived:
// runtime/http/http_body.h.
extern const struct admin_table admin_workers, admin_package_uploads;

#endif
