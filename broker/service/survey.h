// What a protocol needs whose clients keep a map of the cluster: the records of topics, their
// names, the owners of many partitions, and the brokers. Nothing here checks a permission.
//
// Queries follow the rules of resolve.h. One without an `_abandon` ends within a few seconds, and
// stays in memory until then.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_SURVEY_H
#define GEMINGA_BROKER_SERVICE_SURVEY_H

#include "broker/config/log_configs.h"
#include "broker/service/resolve.h"
#include "runtime/json/json.h"

// THE RECORD OF A TOPIC, with every change that was committed before the read began

struct broker_topic_record {
    uint32_t partitions;  // 0: the topic is not partitioned
    int64_t made_ms;      // when the record was created
    json_t *properties;   // NULL: none
};

struct broker_record_watch {
    // Called once in a later turn, with RT_ENOTFOUND if the topic does not exist, or is being
    // deleted.
    void (*read)(struct broker_record_watch *watch, rt_err err,
                 const struct broker_topic_record *record);
    // Called at most once after a successful `read`: the record may have changed. May be NULL.
    void (*changed)(struct broker_record_watch *watch);
    bool awaits_space;  // `read` succeeds only when broker_survey_namespace_properties() knows them
    struct record_reader *reader;  // private
};
// `name` is persistent, and no partition. The caller always ends the watch, also from a callback.
void broker_record_watch_start(struct broker_record_watch *watch, struct broker_service *service,
                               const struct broker_name *name);
void broker_record_watch_end(struct broker_record_watch *watch);

// THE PERSISTENT TOPICS OF A NAMESPACE, without the broker's own; a partitioned topic is listed
// once

struct broker_wholes_query {
    // `locals` are the local names, ascending. A missing namespace has none.
    void (*done)(struct broker_wholes_query *query, rt_err err, const struct rt_bytes *locals,
                 size_t count);
    struct wholes_search *search;  // private
};
void broker_survey_topic_names(struct broker_service *service, const char *space,
                               struct broker_wholes_query *query);
void broker_survey_topic_names_abandon(struct broker_wholes_query *query);

// WHAT THE TOPICS OF A NAMESPACE INHERIT

struct broker_defaults_query {
    void (*done)(struct broker_defaults_query *query, rt_err err);  // RT_ENOTFOUND: no namespace
    bool creates_topics;  // results: whether topics are created on first use
    bool is_deleted;      // the deletion of the namespace has begun
    uint32_t partitions;  // of such topics; 0: they are not partitioned
    uint32_t partitions_max;
    struct broker_retention retention;
    uint64_t ledger_age_max_ms, ledger_bytes_max;
    bool asks_for_store;  // set by the caller, for these two results:
    bool has_store;       // of tiered storage
    bool offloads;        // a threshold moves ledgers there
};
// Reads only the tenant and the namespace of `name`.
void broker_survey_defaults(struct broker_service *service, const struct broker_name *name,
                            struct broker_defaults_query *query);

// Returns the properties of a topic's namespace as this loop has read them last, valid during this
// turn. NULL if it has none, or neither broker_survey_defaults nor a record watch has read it.
json_t *broker_survey_namespace_properties(const struct broker_service *service,
                                           const struct broker_name *name);
// Whether the topic's namespace is known not to exist, after a watch with `awaits_space` has found
// no topic.
bool broker_survey_lacks_namespace(const struct broker_service *service,
                                   const struct broker_name *name);

// THE OWNERS OF MANY PARTITIONS, with one owner query for each bundle. Free bundles get an owner.

struct broker_surveyed_topic {
    struct broker_name name;
    uint32_t partitions;  // 0: it is not partitioned
    // Result: one for each partition, and at least one. NULL: the owner is not known now. Of the
    // addresses, a location has only `url`.
    const struct broker_location **locations;
};

struct broker_owners_query {
    struct broker_surveyed_topic *topics;  // borrowed until `done`
    size_t count;
    const char *listener;  // static
    uint64_t limit_ms;
    void (*done)(struct broker_owners_query *query);
};
void broker_survey_owners(struct broker_service *service, struct broker_owners_query *query);

// THE SIZES OF TOPICS that this broker owns. Unlike the other queries, this one loads the topics,
// and waits for that.

struct broker_sizes_query {
    const struct broker_name *names;  // borrowed until `done`
    size_t count;
    // One copy of each topic's log and compacted ledger, in bytes; -1: not known.
    void (*done)(struct broker_sizes_query *query, const int64_t *sizes);
    int64_t disk_bytes, free_disk_bytes;  // results: of the bookies together; -1: not known
};
void broker_survey_sizes(struct broker_service *service, struct broker_sizes_query *query);

// THE REGISTERED BROKERS that have a listener

struct broker_cluster_member {
    // Counted from 0, and never given to another broker. A broker is known by its host and HTTP
    // port.
    int32_t number;
    const char *url;  // of the listener
    bool is_self;
};

struct broker_members_query {
    const char *listener;  // static
    // `members` ascend by their numbers. There are none if the broker is stopping, or does not know
    // them.
    void (*done)(struct broker_members_query *query, const struct broker_cluster_member *members,
                 size_t count);
};
void broker_survey_members(struct broker_service *service, struct broker_members_query *query);

// WHAT THIS BROKER KNOWS WITHOUT A READ

struct broker_survey_trip {  // private
    struct broker_service *caller;
    struct rt_task task;
};

struct broker_epochs_query {
    const struct broker_name *names;  // borrowed until `done`
    size_t count;
    int64_t *epochs;  // is filled with the `epoch` of each topic's location here; 0: it has none
    void (*done)(struct broker_epochs_query *query);
    struct broker_survey_trip trip;
};
void broker_survey_own_epochs(struct broker_service *service, struct broker_epochs_query *query);

#endif
