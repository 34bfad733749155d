// The records of a vhost in memory, indexed for routing. No I/O.
//
// Records may arrive in any order. A binding is active while both of its ends are known, and is
// otherwise an orphan that nothing outside this folder sees.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_MODEL_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_MODEL_H

#include "broker/listeners/amqp/routing/choice.h"
#include "broker/listeners/amqp/routing/router.h"
#include "broker/listeners/amqp/topology/record.h"
#include "broker/listeners/amqp/topology/route.h"
#include "broker/service/documents/folder.h"
#include "runtime/account.h"
#include "runtime/hash.h"

#define AMQP_DELAYED_TYPE "x-delayed-message"

// A record. It is the first member of the struct for its kind, which borrows from `data`.
struct amqp_item {
    UT_hash_handle hh;
    struct rt_list link;  // in one of the model's lists, or in none
    struct rt_bytes data;
    uint64_t seen_at;  // the model's clock when this version arrived
    int32_t version;
    uint8_t kind;  // enum amqp_record_kind; 0: the record cannot be read
    struct amqp_key key;
};

// An exchange or queue as the source or destination of bindings. One exists for each id that a
// record has or a binding refers to.
struct amqp_end {
    UT_hash_handle hh;
    uint64_t id;
    struct amqp_exchange_item *exchange;  // At most one of these two is set.
    struct amqp_queue_item *queue;
    struct rt_list outgoing, incoming;  // bindings, orphans included; incoming aliases come first
    uint64_t reached_by;                // the number of the last route that led here
};

struct amqp_policy_item {
    struct amqp_item item;
    struct amqp_policy policy;
    struct rt_pattern *pattern;
};

struct amqp_exchange_item {
    struct amqp_item item;  // Each bind raises the version of an auto-delete exchange.
    UT_hash_handle by_name;
    struct amqp_exchange exchange;
    struct amqp_end *end;
    struct amqp_router router;
    size_t active_count;  // of its outgoing bindings
    const struct amqp_policy_item *policy;
    struct rt_bytes alternate;  // empty: none
    bool delays;
};

// A tombstone also uses this struct, but has no `end` and no policies.
struct amqp_queue_item {
    struct amqp_item item;
    UT_hash_handle by_name;
    struct amqp_queue_definition queue;
    struct amqp_end *end;
    const struct amqp_policy_item *policy, *operator_policy;
    struct rt_list watches;
    struct rt_buf topic, pulsar_topic;
    bool is_discarding;  // of a tombstone, on the first loop
};

struct amqp_binding_item {
    struct amqp_item item;
    struct amqp_binding binding;
    struct amqp_end *source, *destination;
    struct rt_list outgoing, incoming;
    struct amqp_rule *rule;           // NULL: it is an orphan
    struct amqp_candidate candidate;  // if its source chooses one destination
    // If not 0, the binding routes nothing, and gives its destination this additional id
    // (README.md).
    uint64_t alias;
    UT_hash_handle by_alias;
};

struct amqp_model {
    struct rt_bytes space;
    const char *name;
    uint64_t secret;
    uint64_t clock;  // counts the changes
    size_t policy_count;
    size_t resident_size;      // of the records, with their routers and patterns
    struct rt_budget *budget;  // is charged with that size; may be NULL
    unsigned copies;           // the loops, each of which may have such a model
    struct rt_charge charge;
    struct rt_bytes defaults;  // the arguments of that record
    const char *default_type;  // of its queues; NULL: classic
    struct amqp_item *items;   // by key; without the built-in exchanges
    struct amqp_end *ends;
    struct amqp_exchange_item *exchanges;
    struct amqp_queue_item *queues;
    struct amqp_binding_item *aliases;

    struct rt_list policies, orphans, tombstones, unreadable;
    struct rt_list fed;        // stored queues with x-pulsar-topic
    struct rt_list unused;     // auto-delete exchanges that have lost their last binding
    struct rt_list discarded;  // tombstones whose topics are known to be gone

    uint64_t route_count;
    uint64_t identity;  // of the message that is being routed; 0: none
    struct amqp_matches matches;
    struct rt_buf hops, targets;
    struct rt_buf broker;  // the name of this broker, from the first route on
};

// model.c. The model borrows `space` and `name`.
void amqp_model_init(struct amqp_model *model, struct rt_bytes space, const char *name,
                     uint64_t secret);
void amqp_model_fini(struct amqp_model *model);  // calls no watch
// Applies a change and calls the watches of the affected queues. Fails with RT_ECORRUPT if the
// record cannot be read; its former state, if any, then stays in force.
rt_err amqp_model_apply(struct amqp_model *model, const struct broker_folder_record *change);
// Removes everything, and tells the watches AMQP_NEWS_VHOST_GONE.
void amqp_model_clear(struct amqp_model *model);
struct amqp_item *amqp_model_item(const struct amqp_model *model, struct rt_bytes key);
struct amqp_exchange_item *amqp_model_exchange(const struct amqp_model *model,
                                               struct rt_bytes name);
struct amqp_queue_item *amqp_model_queue(const struct amqp_model *model, struct rt_bytes name);
// Returns the exchange or queue with this id or alias, or NULL.
struct amqp_end *amqp_model_end(const struct amqp_model *model, uint64_t id);
// Iterates over the id and then the aliases of an end. Start with 0; returns 0 after the last.
uint64_t amqp_end_next_id(const struct amqp_end *end, uint64_t after);
// The rule by which an exchange with this type and these arguments routes.
enum amqp_router_kind amqp_exchange_router_kind(struct rt_bytes type, struct rt_bytes arguments);

struct amqp_policy amqp_policy_of(const struct amqp_record *record);  // it borrows from the record

static inline bool amqp_terms_drop_head(const struct amqp_queue_terms *terms) {
    return terms->overflow == AMQP_OVERFLOW_DROP_HEAD &&
           (terms->length_max != AMQP_NO_LIMIT || terms->bytes_max != AMQP_NO_LIMIT ||
            terms->stream.bytes != AMQP_NO_LIMIT);
}

// policies.c. These two choose the policies of a new item, and derive its effective settings.
void amqp_policies_apply_to_queue(const struct amqp_model *model, struct amqp_queue_item *item);
void amqp_policies_apply_to_exchange(const struct amqp_model *model,
                                     struct amqp_exchange_item *item);
// Returns the terms that the queue would have if `policy` were put.
struct amqp_queue_terms amqp_policies_preview(const struct amqp_model *model,
                                              const struct amqp_queue_item *item,
                                              const struct amqp_policy_item *policy);
// Called when `former` has left the model's list and `added` has joined it. Either may be NULL.
void amqp_policies_replace(const struct amqp_model *model, const struct amqp_policy_item *former,
                           const struct amqp_policy_item *added);
void amqp_queue_watches_notify(struct amqp_queue_item *item, enum amqp_queue_news news);

// route.c
struct amqp_route amqp_model_route(struct amqp_model *model, const struct amqp_message *message);

#endif
