// Runs the pattern matching of topic lists, for a fraction of a millisecond in each turn.
// Namespaces (the groups) take turns, and so do the jobs within one. Private to
// broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_JOBS_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_JOBS_H

#include "broker/listeners/pulsar/conn.h"
#include "broker/listeners/pulsar/topic_selection.h"

struct topic_job {
    struct topic_selection selection;
    struct broker_conn *conn;
    // Called when the selection is complete and the connection's output can take the reply. Also
    // called if the first selection is costly (`is_complete` false). A job is stopped when its
    // connection closes.
    void (*done)(struct topic_job *job, bool is_complete);
    struct rt_fair_queue_member turn;  // without a group: it does not run
};

void topic_jobs_init(struct broker_server *server);
// Begins the selection, unless it has this snapshot already.
void topic_job_start(struct topic_job *job, struct broker_topic_snapshot *snapshot);
void topic_job_stop(struct topic_job *job);  // idempotent

#endif
