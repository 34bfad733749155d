// The handlers of this folder, and the steps that they share. Private to it.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_HANDLERS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_HANDLERS_H

#include "broker/listeners/kafka/core/access.h"
#include "broker/listeners/kafka/topics/cache.h"
#include "broker/service/manage/manage.h"

#define KAFKA_LOG_DIR "/ledgers"  // the only one; it stands for the bookies

void kafka_metadata_handle(struct kafka_request *request);
void kafka_describe_cluster_handle(struct kafka_request *request);
void kafka_alter_reassignments_handle(struct kafka_request *request);
void kafka_list_reassignments_handle(struct kafka_request *request);
void kafka_create_topics_handle(struct kafka_request *request);
void kafka_delete_topics_handle(struct kafka_request *request);
void kafka_create_partitions_handle(struct kafka_request *request);
void kafka_describe_configs_handle(struct kafka_request *request);
void kafka_alter_configs_handle(struct kafka_request *request);
void kafka_incremental_alter_configs_handle(struct kafka_request *request);
void kafka_describe_log_dirs_handle(struct kafka_request *request);
void kafka_alter_replica_log_dirs_handle(struct kafka_request *request);
void kafka_elect_leaders_handle(struct kafka_request *request);
void kafka_describe_quorum_handle(struct kafka_request *request);
void kafka_describe_topic_partitions_handle(struct kafka_request *request);
void kafka_list_config_resources_handle(struct kafka_request *request);
extern const struct kafka_config_kind kafka_topic_config_kind, kafka_broker_config_kind;

// TOPICS THAT A CLIENT MAY SEE (view.c)

// The first member of a request's state. The caller sets `keys` and `count`, or `lists`.
struct kafka_view {
    struct kafka_request *request;
    struct kafka_lookup lookup;
    enum broker_operation or_cluster;  // with this one on the cluster, the client sees all topics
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
const size_t *kafka_first_occurrences(const struct rt_bytes *keys, size_t count,
                                      struct kafka_request *request);
// Returns for each key whether another one equals it.
const bool *kafka_duplicates(const struct rt_bytes *keys, size_t count,
                             struct kafka_request *request);

// MANAGING (managing.c)

uint32_t kafka_default_partitions(const struct kafka_server *server,
                                  const struct broker_defaults_query *defaults);
size_t kafka_default_message_bytes(const struct kafka_server *server);
// Fails with RT_EINVAL if `patch` changes max.message.bytes to more than the broker can store.
// `present` may be NULL.
rt_err kafka_message_bytes_check(const struct kafka_server *server, const json_t *patch,
                                 const json_t *present, struct rt_why *why);
// Returns the properties that every new topic has.
json_t *kafka_new_topic_properties(const struct kafka_server *server);
int16_t kafka_error_of_manage(enum broker_manage_error error);
struct rt_bytes kafka_message_copy(struct kafka_request *request, const char *message);  // or NULL

// Processes the items of a request one after the other, each in a later turn, and then answers it.
enum { KAFKA_SEQUENCE_MAX = 10000 };
struct kafka_sequence {
    struct kafka_request *request;
    size_t at, count;
    void (*each)(struct kafka_request *request, size_t at);  // leads to kafka_sequence_next
    struct rt_task task;
};
// Returns false after ending a request that has too many items.
bool kafka_sequence_check_length(struct kafka_request *request, size_t count);
void kafka_sequence_start(struct kafka_sequence *sequence, struct kafka_request *request,
                          size_t count, void (*each)(struct kafka_request *request, size_t at));
void kafka_sequence_next(struct kafka_sequence *sequence);

#endif
