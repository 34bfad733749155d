// A work queue that travels with the namespace: an AMQP queue, or a Shared subscription with
// retries. It is made in the active region only. Its worker follows that region, rejects some jobs,
// and consumes the dead letters, too. Some jobs expire.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_STANDBY_JOBS_H
#define GEMINGA_TESTS_SIM_SYSTEM_STANDBY_JOBS_H

#include "tests/sim/system/standby/standby.h"

enum { JOBS_MAX = 600, JOB_TTL_MS = 400 };
enum job_client { JOB_PUBLISHER, JOB_WORKER, JOB_CLIENTS };
enum job_stage { JOB_WAITS, JOB_IS_LETTER, JOB_STAGES };

struct job {
    unsigned number, region;
    char text[8];
    unsigned failures;  // how often the worker rejects it
    bool expires;
    uint64_t sent_ns, confirmed_ns;

    bool is_confirmed, is_finished, is_unsent;
    bool may_be_lost;  // with the disks of a region, or it was returned
    bool is_in_doubt;  // it was delivered in a region that may not have been the active one
    unsigned rejections;
    uint64_t rejected_ns;
    bool may_be_in_batch;  // that is stored whole, since its topic lacks `queue.mode`
};

struct job_protocol {
    const char *topics[JOB_STAGES], *subscriptions[JOB_STAGES];
    void (*prepare)(void);                   // in east, until west has the settings; may be NULL
    void (*prepare_anew)(unsigned region);   // what does not travel to a new standby; may be NULL
    void (*declare_again)(unsigned region);  // NULL: the worker does it
    // These run in the client's process. `advance` sends new jobs, or takes waiting ones.
    void (*open)(enum job_client client, unsigned region);
    void (*advance)(enum job_client client);
};
extern const struct job_protocol jobs_by_amqp, jobs_by_pulsar;

struct job *job_send_next(void);                          // NULL: the publisher has none
void job_answered(struct job *job, const char *refusal);  // NULL: it is confirmed
void job_client_ended(enum job_client client, const char *why);
void job_client_miss_queue(enum job_client client, const char *why);

// Whether it was promoted as a new standby that may not have been filled, and no switch has
// followed.
bool job_may_lack_definitions(unsigned region);
void jobs_connect_publisher(unsigned region);
void jobs_declare_if_lost(void);  // after a loss of disks, once a region is active
bool job_worker_declares(void);   // the queue is new, or both regions may have lost it

bool job_may_take(void);
struct job *job_identify(struct rt_bytes data);
bool job_has_seen_promotion(const struct job *job);
// Whether it has seen only planned switches since it was sent, and no fault, unload or promotion.
bool job_is_undisturbed(const struct job *job);
// Returns whether the worker acknowledges it. Otherwise it rejects it.
bool job_take(struct job *job, enum job_stage stage);

#endif
