// Stored snapshots of transaction buffers. Each namespace has the topic
// `__transaction_buffer_snapshot`, with the latest snapshot of each topic keyed by the topic's
// name. Apache's brokers may store segmented snapshots in two other topics, which Geminga only
// reads. Geminga puts its own segments into the first topic (own_segments.h).
//
// Geminga needs no snapshots to recover its own topics (transactions.c). It writes them so that
// Apache's brokers can take over a topic, and reads them to take over theirs.
//
// The snapshot topic may belong to another broker or loop. So it is reached as by any client,
// through this broker's own address and with the brokerClient... credentials. Nothing blocks on it.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOTS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_SNAPSHOTS_H

#include "broker/features/replication/remote.h"
#include "broker/features/transactions/snapshot_parts.h"
#include "broker/topic/topic.h"
#include "client/consumer.h"

// Shared by all topics of a loop.
struct broker_snapshots {
    struct broker_common common;
    struct broker_topics *topics;
    struct rt_loop *loop;
    struct replication_remotes *remotes;
    struct replication_remote_user user;
    // A snapshot is taken when `changes_max` transactions have ended since the last one, or when at
    // least one has and the last snapshot is older than `age_max_ns`.
    unsigned changes_max;
    uint64_t age_max_ns;
    struct broker_snapshot_space *spaces;  // uthash by "tenant/namespace"
    struct rt_timer timer;                 // closes what is not used
    bool is_closing;
};

// Writes a snapshot. `done` is called once, in a later turn.
struct broker_snapshot_put {
    void (*done)(struct broker_snapshot_put *put, bool is_stored);
    struct client_send send;  // private from here
    struct broker_snapshot_space *space;
    struct rt_list link;
    struct rt_task task;
    struct rt_buf key, value;
    bool is_stored;
};
// Copies key and record. An empty record deletes the key.
void broker_snapshot_put(struct broker_snapshots *self, const struct broker_topic *topic,
                         struct rt_bytes key, struct rt_bytes record,
                         struct broker_snapshot_put *put);
// Removes the snapshot of a deleted topic. Looking for segments takes a pass over the snapshots of
// the namespace.
void broker_snapshot_remove(struct broker_snapshots *self, const struct broker_topic *topic,
                            bool may_have_segments);

// Reads the latest snapshot of a topic. `done` is called once, in a later turn. Fails with
// RT_ENOTFOUND if there is none, and with RT_EUNSUPPORTED if it is malformed.
struct broker_snapshot_get {
    void (*done)(struct broker_snapshot_get *get, rt_err err, struct rt_bytes record);
    struct broker_own_segments segments;  // that are stored; `done` has to free them
    struct rt_list link;                  // private from here
    struct broker_snapshot_parts parts;
};
void broker_snapshot_get(struct broker_snapshots *self, const struct broker_topic *topic,
                         struct broker_snapshot_get *get);

// The state of one namespace with transactions. Whether its snapshot topic exists is read from the
// metadata service.
struct broker_snapshot_space {
    UT_hash_handle hh;
    struct broker_snapshots *owner;
    struct replication_peer *peer;  // held while there is a producer or a reader
    struct client_producer *producer;
    struct client_producer_owner producer_owner;
    bool is_open, is_ending;  // of the producer
    struct rt_list puts;      // wait for the producer
    unsigned sending;         // snapshots that are being written, including these
    struct rt_task producer_closed, reader_closed;
    // One pass over the topic serves all requests that came before it began.
    struct client_consumer *reader;
    struct client_consumer_owner reader_owner;
    struct client_more more;
    // `is_waiting` means waiting for a client.
    bool is_asking, has_arrived, is_passing, is_waiting, has_failed;
    unsigned looked;                        // at these first ones of broker_snapshot_topics
    bool is_there[BROKER_SNAPSHOT_TOPICS];  // they exist
    bool is_reader_ending;
    uint64_t moved_ns;  // when the reader was opened or got messages last
    struct rt_list gets, next_gets;
    struct meta_record_op record;
    struct rt_arena arena;
    uint64_t used_ns;
    char *topic;
    char name[];
};

// The snapshot topics are reached through these addresses of this broker. url_tls may be NULL.
struct broker_snapshots *broker_snapshots_new(struct broker_topics *topics,
                                              const struct broker_config *config, const char *url,
                                              const char *url_tls);
void broker_snapshots_stop(struct broker_common *common);

// snapshot_reading.c: answers the requests in `next_gets`.
void broker_snapshot_space_read(struct broker_snapshot_space *space);
// Ends a pass that gets no messages any more, so that topics do not wait for it for ever.
void broker_snapshot_space_check_timeout(struct broker_snapshot_space *space);
// Resumes the requests that wait for a client, or fails them if there still is none.
void broker_snapshot_space_resume(struct broker_snapshot_space *space);
// snapshots.c: returns the client, which the namespace holds while it uses it, or NULL if there is
// none now.
struct client *broker_snapshot_client(struct broker_snapshot_space *space);
void broker_snapshot_space_maybe_free(struct broker_snapshot_space *space);

#endif
