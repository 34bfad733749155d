// State that the files of this folder share. Private to broker/catalog/topic_policies.
//
//   topic_policies   all namespaces, and requests
//   reader           reads __change_events of a namespace
//   writer           changes policies
//   table            the policies of a namespace
//   record           policies in the metadata
//   in_force         reads the record of a topic, then asks
//   migration        policies that earlier releases stored elsewhere
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_INTERNAL_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_INTERNAL_H

#include "broker/catalog/topic_policies/event.h"
#include "broker/catalog/topic_policies/topic_policies.h"
#include "client/consumer.h"
#include "client/producer.h"
#include "runtime/hash.h"

// TABLE

struct policy_item {
    UT_hash_handle hh;              // by the full name of the topic
    json_t *policies[2];            // of this cluster, of all clusters; NULL: none
    struct broker_version version;  // of those of all clusters, also after their removal
    char topic[];
};
struct policy_table {
    struct policy_item *items;
};
const struct policy_item *policy_table_find(const struct policy_table *table, const char *topic);
// Returns false if nothing has changed.
bool policy_table_apply(struct policy_table *table, const struct topic_event *event);
void policy_table_fini(struct policy_table *table);

// NAMESPACES

struct policy_reader;
struct policy_writer;

struct policy_space {
    UT_hash_handle hh;
    struct topic_policies *all;
    struct policy_table table;
    // Whether `table` is current: it has everything up to the last read, and later changes are
    // pushed to it. If the reader fails, this stays true for one request timeout.
    bool is_known;
    bool was_read;           // once; later changes are reported
    struct rt_list asks;     // struct topic_policies_ask, waiting
    struct rt_list changes;  // struct topic_policies_change; the first one is under way
    struct rt_timer deadline, retry;

    struct {  // whether __change_events exists
        struct meta_record_op op;
        struct meta_client_watch watch;
        struct rt_arena arena;
        unsigned at;
        bool is_busy, again;
    } search;
    bool has_failed;               // the last reader failed, which was logged
    uint64_t failed_ns;            // the first one after the last success
    struct policy_reader *reader;  // NULL: there is no such topic, or it is not known yet
    struct policy_writer *writer;  // NULL: no policy has been changed here recently
    char name[];                   // tenant/namespace
};

struct topic_policies {
    struct topic_policies_options options;
    char *cluster;
    struct rt_loop *loop;
    struct client *client;  // NULL: not started
    struct broker_avro_schema schema;
    struct policy_space *spaces;
    struct rt_list lookups;  // struct policy_lookup, while it reads its record
    unsigned open;           // those, and searches, readers and writers that have not ended yet
    bool keeps_records;  // see topic_policies_keep_records
    bool is_closing;
    struct rt_task *closed;
    struct rt_task client_closed;
};

// Reads all that is in the topic now, then calls policy_space_read_done, at the latest after the
// request timeout.
void policy_space_refresh(struct policy_space *space);
void policy_space_follow(struct policy_space *space);  // the same without a limit
// Answers the waiting requests.
void policy_space_read_done(struct policy_space *space, rt_err err);
// Replaces the table by one that was read from the beginning.
void policy_space_replace(struct policy_space *space, struct policy_table *table);
void policy_space_changed(struct policy_space *space, const char *topic);
void policy_space_event_topic(const struct policy_space *space, struct rt_buf *topic);
void policy_reader_drop(struct policy_space *space);
void policy_reader_check(struct policy_space *space);  // replaces a reader that waits in vain
void policy_events_topic_search_end(struct policy_space *space);  // when closing

// Continues with the first change, if there is any. `err` is set if the policies could not be read.
void policy_changes_run(struct policy_space *space, rt_err err);
void policy_changes_cancel(struct policy_space *space);

// Called when a lookup, search, reader or writer has ended.
void policy_child_closed(struct topic_policies *all);

// REQUESTS

// State of topic_policies_get_in_force.
struct policy_lookup {
    struct topic_policies_ask *ask, inner;
    struct rt_list link;
    struct rt_buf path;
    struct meta_record_op op;
    struct rt_arena arena;
};

void policy_request_init(struct topic_policies *policies, struct rt_loop *loop,
                         const struct broker_name *topic, struct topic_policies_ask *ask);
// On the loop of the policies. Both hand the request back to its own loop, perhaps at once.
void policy_request_run(struct topic_policies_ask *ask);
void policy_request_end(struct topic_policies_ask *ask, rt_err err);

#endif
