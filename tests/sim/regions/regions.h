// Several clusters that replicate a topic to each other. Each has a metadata service, a bookie and
// a broker of its own, and these clients:
//
// - a writer, which publishes numbered messages;
// - an auditor, which reads the whole topic at the end: each message of each writer is in it
// exactly
//   once, and those of a writer are in their order;
// - one consumer with a replicated subscription moves from cluster to cluster. It misses no
// message.
//
// Brokers and clients run production code.
#ifndef GEMINGA_TESTS_SIM_REGIONS_REGIONS_H
#define GEMINGA_TESTS_SIM_REGIONS_REGIONS_H

#include "broker/node/node.h"
#include "client/consumer.h"
#include "client/producer.h"
#include "tests/sim/ledger/world.h"

enum { REGIONS_MAX = 3, MESSAGES_MAX = 400, SENDS = 64, FLOOD_MESSAGES = 10000 };
enum { REGION_FLAGS_MAX = 2 };

struct region;
struct regions;

// Restarts after failures, as by a supervisor.
struct region_broker {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct broker_config config;
    struct broker_node *node;
    struct broker_admin *admin;
    struct broker_node_owner owner;
    struct rt_loop *loop;
    struct rt_task stop, stopped;
    struct rt_sim_event restart;
    bool is_stopping, is_over;
};

// Writes metadata records of its cluster.
struct region_operator {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct rt_loop *loop;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct meta_records *records;
    struct meta_record_op op;
    struct rt_task task;
    struct rt_sim_condition written;
    const char *path, *text;
    bool is_written;
};

struct region_writer {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct rt_timer pace;
    bool is_open;
    unsigned next;  // number of the next message
    struct region_send {
        struct client_send send;
        struct region_writer *writer;
        unsigned number;
        bool is_used;
    } sends[SENDS];
    // These survive a crash. Messages have the numbers 0, 1, 2, ...
    unsigned written, confirmed;
};

struct region_auditor {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct client *client;
    struct client_consumer *reader;
    struct client_consumer_owner owner;
    unsigned seen[REGIONS_MAX];  // messages of each writer
};

struct region {
    struct world base;  // metadata service and bookie
    struct regions *regions;
    unsigned index;
    const char *name;
    struct region_broker broker;
    struct region_operator operator;
    struct region_writer writer;
    struct region_auditor auditor;
};

struct traveller {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct rt_loop *loop;
    struct client *client;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct rt_timer departure, pace;
    struct rt_task closed;
    unsigned at;  // region
    bool has_left;
    bool stays;     // until it crashes
    bool is_plain;  // it does not ask for a replicated subscription
    // These survive a crash: how often it has got each message.
    unsigned char got[REGIONS_MAX][MESSAGES_MAX];
    unsigned again, moves;
};

struct regions {
    struct rt_sim *sim;
    struct region items[REGIONS_MAX];
    struct traveller traveller;
    unsigned count, messages;  // messages: of each writer
    bool is_calm;              // only the consumer moves, nothing fails
    unsigned planted_bugs;     // BROKER_BUG_...
    bool no_batching, is_ending;
    // The consumer shares its subscription, and until the end acknowledges no message whose number
    // is a multiple of this one. 0: it acknowledges all.
    unsigned held_step;
    const char *flags[REGION_FLAGS_MAX];  // more options for the brokers' next start
};

// servers.c
void region_broker_init(struct region *region);
void region_broker_stop(struct region_broker *broker);  // an orderly stop; then it starts again
// operator.c: creates or replaces a record. Returns false if the run has failed.
void region_operator_init(struct region *region);
bool region_record_write(struct region *region, const char *path, const char *text);
// clients.c
void region_writer_init(struct region *region);
void region_auditor_init(struct region *region);
void traveller_init(struct regions *regions);

struct client *region_client(struct regions *regions, const struct region *region,
                             struct rt_loop *loop);

// flood.c: publishes FLOOD_MESSAGES messages as fast as the broker takes them. The region's writer
// must be silent; its numbers are those of this producer.
struct region_flood {
    struct rt_sim_program program;
    struct region *region;
    struct client_producer *producer;
    struct client_producer_owner owner;
    bool no_batching;
    struct flood_send {
        struct client_send send;
        struct region_flood *flood;
    } sends[FLOOD_MESSAGES];
};
void region_flood_start(struct region_flood *flood, struct region *region);

// "pulsar://x.east:6650"
const char *region_url(const struct region *region, char text[64]);

#endif
