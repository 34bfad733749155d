// `geminga apply`. The file and the cluster are both read into items, and each difference between
// the two becomes a request. All calls block.
#ifndef GEMINGA_CLI_APPLY_APPLY_H
#define GEMINGA_CLI_APPLY_APPLY_H

#include "cli/admin/admin_session.h"
#include "cli/apply/document.h"

#define APPLY_OWN_TENANT "pulsar"

struct apply;
struct apply_item;

// KINDS

struct apply_kind {
    const char *noun;                 // for people
    const char *section;              // the key in the file
    const struct apply_kind *parent;  // NULL: the section is at the top
    const struct broker_value_shape *shape;
    bool is_list;  // Its items have no names, and are told apart by their values.
    // If set, members that the file omits keep their values in the cluster, unless the run prunes.
    bool keeps_members;
    bool holds_data;  // It is removed before its parent. All others end with their parent.
    bool is_topic;
    bool has_own_parser;  // Its shape has lists of objects, which the broker's shapes do not know.

    // Used instead of `shape`. Returns NULL after a mistake.
    const struct broker_value_shape *(*shape_of)(const struct apply_node *node,
                                                 struct apply_mistake *mistake);
    // Normalizes a value of the file or the cluster for comparison. The defaults of its shape are
    // already filled in. May be NULL.
    void (*normalize)(struct apply *run, struct apply_item *item);
    // Checks an item of the file against the other items and the cluster. May be NULL.
    rt_err (*check)(struct apply *run, const struct apply_item *item, struct rt_why *why);
    // These two add requests. `item` is the file's for `set`, and the cluster's for `remove`.
    void (*set)(struct apply *run, const struct apply_item *item);
    void (*remove)(struct apply *run, const struct apply_item *item);
};

extern const struct apply_kind apply_user, apply_tenant, apply_limit, apply_space,
    apply_space_policy, apply_space_property, apply_space_grant, apply_rules, apply_topic,
    apply_topic_policy, apply_topic_property, apply_topic_grant, apply_exchange, apply_queue,
    apply_binding, apply_amqp_policy, apply_operator_policy;
extern const struct apply_kind *const apply_kinds[];  // ends with NULL

// ITEMS

struct apply_item {
    const struct apply_kind *kind;
    const struct apply_item *parent;
    const char *name, *key;  // The key is the same for the file's item and the cluster's.
    json_t *value;
    struct apply_item *twin;  // in the other set; NULL: there is none
    size_t line;              // 0: it is the cluster's
    bool is_hidden;           // It is neither exported nor pruned, as a default is.
    bool is_removed;          // by this run, perhaps with its parent
    bool is_changed;          // the file's: it differs from the cluster's, or is new
    const char *password;     // a user's: the file's in clear, the cluster's as a hash; or NULL
    bool has_new_password;
    json_t *exported;  // borrowed
};

struct apply_items {
    struct apply_item **all;  // parents before their children
    size_t count;
    json_t *numbers;   // of the keys
    json_t *sections;  // the keys of the sections that the file has, and their names
};

// REQUESTS. The requests of a stage are sent concurrently, and only if all earlier stages have
// succeeded. Topic settings are set before the namespace's settings change, and removed afterwards.
// So a topic's retention never drops below both its old and its new value.
enum apply_stage {
    APPLY_TENANTS,
    APPLY_SPACES,
    APPLY_OLD_TOPIC_SETTINGS,
    APPLY_SPACE_SETTINGS,
    APPLY_TOPICS,
    APPLY_TOPIC_SETTINGS,
    APPLY_AMQP,
    APPLY_USERS,  // Their rules are there before they can log in.
    APPLY_UNBINDING,
    APPLY_QUEUE_REMOVALS,
    APPLY_TOPIC_REMOVALS,
    APPLY_AMQP_REMOVALS,  // Without its policy a queue that is to go could drop messages.
    APPLY_SPACE_REMOVALS,
    APPLY_TENANT_REMOVALS,
    APPLY_USER_REMOVALS,  // The caller may lose its rights here.
    APPLY_STAGES
};

struct apply_request {
    const char *method, *path;      // The path is relative to /admin/v2, or begins with a slash.
    json_t *body;                   // may be NULL
    const struct apply_item *item;  // what it is about; may be NULL
    int status;                     // 0: there was no answer
    json_t *answer;                 // NULL: it has none
    const char *failure;            // NULL: it has succeeded
};

struct apply_requests {
    struct apply_request **all;
    size_t count;
    json_t *numbers;  // of the latest request for each method and path
};

// THE RUN

struct apply_flags {
    struct admin_access access;
    bool is_dry_run, exports, prunes, deletes_messages;
};

struct apply {
    struct apply_flags flags;
    struct admin_session session;
    const char *path;  // of the file
    const char *const *environment;
    struct rt_arena arena;
    json_t *kept;  // owns the values of items and requests
    struct apply_mistake mistake;
    struct apply_items file, cluster;
    struct apply_requests stages[APPLY_STAGES];
    // Facts about the cluster.
    const char *cluster_name;     // "": not read
    const char *superuser_roles;  // with commas; "": not read
    json_t *clusters;             // NULL: not known
    json_t *tenants;              // true for each tenant whose namespaces were listed
    json_t *records;              // of the namespaces, by name
    json_t *staging_topics;  // for each TENANT/NAMESPACE/TOPIC, the names of its staging topics
};

// items.c
json_t *apply_json_keep(struct apply *run, json_t *value);  // until the end of the run
// `parent` may be of either set. Returns NULL if there is no such item.
struct apply_item *apply_item_find(struct apply *run, const struct apply_items *items,
                                   const struct apply_kind *kind, const struct apply_item *parent,
                                   const char *name);
// Takes over `value`. An item that is there already is returned unchanged.
struct apply_item *apply_item_add(struct apply *run, struct apply_items *items,
                                  const struct apply_kind *kind, const struct apply_item *parent,
                                  const char *name, json_t *value);
// Gives the value the defaults of its shape, and the kind's normal form.
rt_err apply_item_complete(struct apply *run, struct apply_item *item,
                           const struct broker_value_shape *shape, struct rt_why *why);
// Adds an item of the cluster. Copies `value` (NULL: an empty object) and fills in its defaults.
struct apply_item *apply_cluster_item_add(struct apply *run, const struct apply_kind *kind,
                                          const struct apply_item *parent, const char *name,
                                          const json_t *value);
// Returns a new copy of the item's value without its defaults.
json_t *apply_item_without_defaults(struct apply *run, const struct apply_item *item);
void apply_section_record(struct apply *run, const struct apply_kind *kind,
                          const struct apply_item *parent);
// Whether the file has a section of this kind: below `parent`, or anywhere (apply_has_kind).
bool apply_has_section(struct apply *run, const struct apply_kind *kind,
                       const struct apply_item *parent);
bool apply_has_kind(const struct apply *run, const struct apply_kind *kind);
const char *apply_item_title(struct apply *run, const struct apply_item *item);
// Returns the path of a tenant, namespace or topic in the admin API.
const char *apply_item_path(struct apply *run, const struct apply_item *item);
const char *apply_tenant_of(struct apply *run, const struct apply_item *space);
const char *apply_value_text(struct apply *run, const json_t *value);  // JSON with sorted keys
void apply_list_sort(struct apply *run, json_t *list);                 // also drops duplicates

// kinds.c, policy_kinds.c, amqp_kinds.c
bool apply_is_superuser(const struct apply *run, const struct apply_item *user);
// Checks the name of a tenant or namespace before it becomes part of a path.
rt_err apply_path_name_check(struct apply *run, const struct apply_item *item, struct rt_why *why);
rt_err apply_clusters_check(const struct apply *run, const json_t *names, struct rt_why *why);
json_t *apply_user_edit(const struct apply_item *item);
json_t *apply_rules_edit(const struct apply_item *item);
// Adds the items for the policies in the record of a namespace or topic of the cluster.
void apply_policies_parse(struct apply *run, const struct apply_item *owner, const json_t *record);
// Adds the items for the definitions that a namespace has exported.
void apply_amqp_parse(struct apply *run, const struct apply_item *space, const json_t *definitions);
bool apply_has_amqp(struct apply *run, const struct apply_item *space);  // any such section
bool apply_binding_loses_end(struct apply *run, const struct apply_item *item);
const char *apply_amqp_path(struct apply *run, const struct apply_item *space, const char *last);

// file.c. apply_file_read returns false after recording an error in the file.
bool apply_file_read(struct apply *run, struct rt_bytes text);
void apply_file_print(struct apply *run, struct rt_buf *out);  // the cluster's items

// cluster.c. Reads the whole cluster, or only the parts that the file names. Returns false after
// printing an error.
bool apply_cluster_read(struct apply *run);

// changes.c. apply_compare returns false after recording an error in the file.
bool apply_compare(struct apply *run);
size_t apply_changes_print(struct apply *run);  // returns their number

// guards.c. Returns false after recording an error in the file, or printing another error.
bool apply_guards_pass(struct apply *run);

// requests.c
// Takes over `body`.
struct apply_request *apply_request_add(struct apply *run, struct apply_requests *requests,
                                        const struct apply_item *item, const char *method,
                                        const char *path, json_t *body);
struct apply_request *apply_request_find(struct apply *run, const struct apply_requests *requests,
                                         const char *method, const char *path);
// Sends the requests that have not succeeded yet, and returns the number of failures. Once a
// request gets no response, the rest fail without being sent.
size_t apply_requests_send(struct apply *run, struct apply_requests *requests);
// Whether the answer says that the subject does not exist.
bool apply_request_finds_nothing(const struct apply_request *request);
void apply_failure_print(struct apply *run, const struct apply_request *request);
void apply_requests_fini(struct apply_requests *requests);
// Makes the changes of a stage. Returns false after printing an error.
bool apply_stage_send(struct apply *run, struct apply_requests *stage);

#endif
