// The per-loop state of this folder: the loop's vhosts, and the jobs that it sends to their
// topology writers.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_STATE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_STATE_H

#include "broker/listeners/amqp/topology/plan.h"
#include "broker/listeners/amqp/topology/topology.h"
#include "broker/service/regions.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/remote.h"
#include "broker/types/unreplicated_state.h"

struct amqp_topology {
    struct amqp_vhost *vhosts;  // by namespace; ended vhosts are not in it
    struct rt_list ended;
    uint64_t secret;
    amqp_discard_fn *discard;
    struct amqp_walk *walk;  // on the first loop, like the next
    struct broker_gap_source gaps;
    // Counts everything that other loops may post to: vhosts that have not ended, jobs, topology
    // writers and the walk.
    size_t refs;
    bool is_stopping;
    struct rt_task *stopped;
};

enum { AMQP_SUBJECT_BUCKETS = 128 };

// A vhost stays open until its topology writer ends it, and in memory until it has no hold and no
// job.
struct amqp_vhost {
    UT_hash_handle hh;
    struct rt_list link;  // after its end
    struct amqp_server *server;
    struct rt_buf space, name;
    struct rt_account *account;  // of its tenant; held
    struct amqp_model model;
    struct broker_region_watch regions;
    struct amqp_writer *writer;  // on the first loop, until the end
    bool is_ready;
    rt_err end;  // the reason why it has ended; RT_ENOTFOUND: its namespace is gone

    struct rt_list opening, holds, told;  // holds: before `opened`, after it, and after `gone`
    struct rt_list next_syncs, syncs;     // before their job is sent, and afterwards
    bool is_syncing;
    uint64_t trusted_until_ns;  // so long the copy answers repeated declares and binds by itself
    uint64_t letters_paid_ns;   // when the routing of dead letters so far is paid for
    size_t job_count;
    uint32_t changes[AMQP_SUBJECT_BUCKETS];  // under way, by their subjects
    struct rt_task join;
    struct rt_flush step;
};

// A change or a sync. It belongs to the first loop from its post until its answer.
struct amqp_job {
    struct amqp_change *change;  // stays with the caller's loop; NULL: no caller waits
    struct amqp_vhost *vhost;    // the caller's; NULL: the topology writer has made the job
    void (*answered)(struct rt_task *task);
    struct rt_task task;
    bool is_sync;
    struct amqp_intent intent;
    uint64_t subject;  // Jobs with the same subject run one after the other.

    // The results.
    rt_err err;  // The job could not be decided.
    struct proto_amqp_error error;
    bool has_changed;
    uint64_t queue_id;      // of the declared queue
    bool is_model_trusted;  // No other broker runs, or the metadata service cannot be asked.

    struct amqp_job_progress {
        struct amqp_writer *writer;
        struct rt_list link;    // in the topology writer's list for what the job waits for
        UT_hash_handle hh;      // among the topology writer's subjects, if it is its turn
        struct rt_list rivals;  // the ring of the jobs with its subject, in their order
        uint64_t since_ns, ticket, clock;
        unsigned write_count;
        bool has_turn;
        bool is_in_force;   // By the last plan, the job repeats a declare or bind.
        bool is_name_free;  // The new queue may have the topic of its name.
        bool is_stream;     // of the new queue
        struct broker_partitions_query name_check;
        struct broker_remote_call topic_check;
        struct rt_timer pause;  // before the check is repeated
        struct amqp_plan plan;
        struct broker_folder_write write;
    } progress;
    uint8_t texts[];
};

void amqp_topology_unref(struct amqp_server *server);

struct amqp_vhost *amqp_vhost_find(const struct amqp_server *server, struct rt_bytes space);
struct amqp_vhost *amqp_vhost_new(struct amqp_server *server, struct rt_bytes space);
// Answers the holds and syncs that can be answered, and frees a vhost that is no longer needed.
void amqp_vhost_step_soon(struct amqp_vhost *vhost);
void amqp_vhost_end(struct amqp_vhost *vhost, rt_err reason);
void amqp_vhost_free(struct amqp_vhost *vhost);
void amqp_syncs_complete(struct rt_list *syncs, rt_err err);

// Returns a hash that is equal for all requests about one exchange, queue, binding or policy.
uint64_t amqp_intent_subject(const struct amqp_intent *intent, const struct amqp_server *server);
// Whether the request declares a queue that only its sender knows or may use.
bool amqp_intent_is_private(const struct amqp_intent *intent);
// Whether the request is a declare or a bind.
bool amqp_intent_may_repeat(const struct amqp_intent *intent);
// Copies the intent. The job is freed with rt_free.
struct amqp_job *amqp_job_new(const struct amqp_intent *intent, const struct amqp_server *server);

#endif
