// A vhost's topology writer is the only code in its broker that talks to the metadata service about
// that vhost. It applies each change to the first loop's vhost, and passes it on to the other
// loops' copies.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_WRITER_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_WRITER_H

#include "broker/listeners/amqp/topology/state.h"
#include "broker/service/documents/watch.h"
#include "broker/service/rpc/brokers.h"

// The topology writer's channel to another loop's copy of the vhost.
struct amqp_copy {
    struct amqp_writer *writer;
    struct amqp_vhost *vhost;  // NULL: that loop has none
    bool has_snapshot;
    struct rt_buf unsent;

    // These belong to the other loop during a round.
    struct rt_task task;
    struct rt_buf sent;
    size_t applied_size;
    rt_err end;
};

// A callback for each record, called before it is changed or removed, and after it is added or
// changed.
struct amqp_record_watch {
    void (*told)(struct amqp_record_watch *watch, const struct amqp_item *item, bool goes);
};

struct amqp_writer {
    struct amqp_server *server;
    struct amqp_vhost *vhost;  // NULL: the topology writer has ended
    rt_err end;
    struct broker_document_watch space_watch;
    bool space_exists;
    struct broker_folder *folder;
    struct rt_buf broker;  // the name of this broker
    struct rt_flush step;
    struct rt_timer tick;
    uint64_t opened_ns;
    uint64_t ticket_done;  // of the folder; 0: it is not loaded yet
    bool is_cut_off;       // A job has waited in vain, and the metadata service is still away.

    // Each job is in one of these lists.
    struct rt_list queued;  // behind another job with its subject
    struct rt_list runnable, syncing, writing;
    struct rt_list cascading;            // until the exchanges that it has left unused are deleted
    struct rt_list unannounced;          // until the other brokers have its change
    struct rt_list finished, answering;  // before and during the round with its change
    struct amqp_job *subjects;
    unsigned write_count;

    struct amqp_sweep {
        bool is_wanted;
        // Items seen up to this clock are safe to judge: all records that existed at that time have
        // been seen, too.
        uint64_t settled_clock;
        uint64_t ticket, ticket_clock;  // of the sync under way
        unsigned conflicts;
        struct amqp_plan plan;  // of the write under way
        struct broker_folder_write write;
    } sweep;
    struct amqp_announcing {
        // The model's clock at the start of the last round that has begun, and of the last that has
        // ended.
        uint64_t begun_clock, ended_clock;
        struct broker_remote_brokers brokers;
        bool is_listing;
        struct rt_list calls;
        struct rt_timer timeout;
    } announcing;
    struct amqp_record_watch *watch;  // NULL: none
    uint64_t walks;                   // how many there were
    uint64_t walked_clock;            // the model's clock at the last walk

    unsigned copies_awaited;    // in the round under way
    struct amqp_copy copies[];  // by loop
};

static inline void amqp_writer_step_soon(struct amqp_writer *writer) {
    rt_flush_later(writer->server->loop, &writer->step);
}

// writer.c. Returns the first loop's vhost, with a topology writer. `space` is valid.
struct amqp_vhost *amqp_writer_ensure(struct amqp_server *server, struct rt_bytes space);
void amqp_writer_end(struct amqp_writer *writer, rt_err reason);

// jobs.c
void amqp_job_receive(struct rt_task *task);
// Deletes a queue with a job that keeps waiting during any outage.
void amqp_jobs_delete_queue(struct amqp_writer *writer, struct rt_bytes name, uint64_t id);
void amqp_jobs_advance(struct amqp_writer *writer);
// Finishes the cascading jobs whose changes were made up to this clock.
void amqp_jobs_end_cascades(struct amqp_writer *writer, uint64_t clock);
// Fails the jobs that have waited too long, or all jobs of a topology writer that has ended.
void amqp_jobs_expire(struct amqp_writer *writer);
// Whether a wait for the metadata service that began at `since_ns` has to end.
bool amqp_wait_is_over(const struct amqp_server *server, uint64_t since_ns);
void amqp_jobs_answer(struct rt_list *jobs);

// sweep.c: deletes unused auto-delete exchanges, orphans and discarded tombstones.
void amqp_sweep_run(struct amqp_writer *writer);

// announcing.c
#define AMQP_SYNC_HANDLER "amqp.sync"  // A request is the namespace.
void amqp_announcing_init(struct amqp_writer *writer);
// Begins a round for the unannounced jobs, unless one is under way.
void amqp_announcing_run(struct amqp_writer *writer);
void amqp_announcing_stop(struct amqp_writer *writer);

// copies.c
void amqp_copies_queue_change(struct amqp_writer *writer,
                              const struct broker_folder_record *change);
// Begins a round, unless one is under way. It answers the finished jobs at its end.
void amqp_copies_flush(struct amqp_writer *writer);

// travel.c
void amqp_travel_open(struct amqp_server *server);
void amqp_travel_stop(struct amqp_server *server);

// walk.c
void amqp_walk_open(struct amqp_server *server);
void amqp_walk_stop(struct amqp_server *server);

#endif
