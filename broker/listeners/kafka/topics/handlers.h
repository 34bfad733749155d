// The handlers of this folder, and the steps that they share. Private to it.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_HANDLERS_H

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/topics/cache.h"
#include "broker/service/manage/manage.h"

void kafka_metadata_handle(struct kafka_request *request);
void kafka_describe_cluster_handle(struct kafka_request *request);
void kafka_list_reassignments_handle(struct kafka_request *request);

// TOPICS THAT A CLIENT MAY SEE (view.c)

// The first member of a request's state. The caller sets `keys` and `count`, or `lists`.
struct kafka_view {
    struct kafka_request *request;
    struct kafka_lookup lookup;
    // Result for each topic of the lookup: the error that Metadata has for it, or 0.
    int16_t *errors;
    struct broker_owners_query owners;  // of the topics without an error, in their order
    void (*found)(struct kafka_view *view);
};
// Looks the topics up, and checks the permission to do so.
void kafka_view_find(struct kafka_view *view, void (*found)(struct kafka_view *view));
void kafka_view_find_owners(struct kafka_view *view,
                            void (*done)(struct broker_owners_query *query));

// Returns for each key the index of the first one that equals it.
const size_t *kafka_first_equals(const struct rt_bytes *keys, size_t count, struct rt_arena *arena);
// Returns for each key whether another one equals it.
const bool *kafka_duplicates(const struct rt_bytes *keys, size_t count, struct rt_arena *arena);

// MANAGING (managing.c)

uint32_t kafka_default_partitions(const struct kafka_server *server,
                                  const struct broker_defaults_query *defaults);
// Returns the properties that every new topic has.
json_t *kafka_new_topic_properties(const struct kafka_server *server);
int16_t kafka_error_of_manage(enum broker_manage_error error);

// AUTHORIZED OPERATIONS (cluster.c), as sets of bits

enum { KAFKA_TOPIC_ACCESSES = 3, KAFKA_CLUSTER_ACCESSES = 2 };
void kafka_topic_accesses(const struct broker_name *topic, struct broker_access *accesses);
int32_t kafka_topic_operations(const enum kafka_verdict *verdicts);
void kafka_cluster_accesses(const struct kafka_conn *conn, struct broker_access *accesses);
int32_t kafka_cluster_operations(const enum kafka_verdict *verdicts);

#endif
