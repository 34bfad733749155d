// What the requests of manage.h share in one broker: the list of those under way, and the
// credentials for other brokers. For broker/node and broker/http.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_MANAGEMENT_H
#define GEMINGA_BROKER_SERVICE_MANAGE_MANAGEMENT_H

#include "broker/service/manage/peer_request.h"
#include "broker/service/service.h"

#define BROKER_KIND_GRANTS "grants"
#define BROKER_KIND_RULES "rules"
#define BROKER_KIND_MQTT_PERMISSIONS "mqtt-permissions"

// A right to withdraw because another cluster has removed its user. It is a definition
// (broker/records/definition.h).
struct broker_withdrawal {
    const char *space, *kind, *key;
    json_t *rest;        // the value without the user's rights; NULL: nothing is left
    int64_t removal_ms;  // by the clock of that cluster
};

struct broker_management {
    struct broker_service *service;  // of the first loop; NULL: the broker does not serve yet
    struct broker_peer_client peers;
    struct broker_urls own_urls;  // borrowed; NULL until the broker registers
    bool is_stopping;
    // Set before the listeners open, so any loop may read them. notes.h calls the function.
    struct broker_definitions *definitions;
    void (*note)(struct broker_service *service, struct rt_bytes space, const char *kind,
                 const char *key, bool is_explicit);
    // Called on the first loop. RT_OK: the caller removes the right. RT_EEXIST: the right stays,
    // since another cluster granted it after the removal. RT_EAGAIN: the caller reads the right
    // again later.
    rt_err (*withdraw)(struct broker_service *service, const struct broker_withdrawal *withdrawal);

    struct rt_list jobs;     // private from here
    size_t branch_count;     // of all requests (branches.h)
    struct rt_task *closed;  // is deferred when the last job has ended
    struct rt_task jobs_ended, *source_closed;
};

// Its memory has to stay until all services have closed. Until the start, requests are refused.
void broker_management_init(struct broker_management *management);
// Called when all loops have their topics.
void broker_management_start(struct broker_management *management, struct broker_service *first);
// Refuses new requests, and ends the steps of those under way.
void broker_management_stop(struct broker_management *management);
// After the stop and before the topics close: defers `closed` when the last request has ended.
void broker_management_close(struct broker_management *management, struct rt_loop *loop,
                             struct rt_task *closed);
void broker_management_fini(struct broker_management *management);

#endif
