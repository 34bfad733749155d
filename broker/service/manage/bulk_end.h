// Closes or deletes many topics in parallel. Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_BULK_END_H
#define GEMINGA_BROKER_SERVICE_MANAGE_BULK_END_H

#include "broker/service/manage/errors.h"
#include "broker/service/service.h"
#include "runtime/arena.h"

struct broker_topic;

struct bulk_end {
    const struct broker_name *names;  // borrowed, with the bytes of the names
    size_t count;
    bool deletes;        // false: closes them; topics that are not loaded are left alone
    bool takes_free;     // takes ownership of topics that no broker owns
    bool keeps_sources;  // ends with RT_EEXIST instead of deleting a topic that has shadow topics
    bool keeps_replicated;  // ends with an error instead of deleting a replicated topic
    void (*done)(struct bulk_end *bulk);  // may be called before bulk_end has returned
    // Results. is_done[i]: the topic is closed or deleted. It is false for topics of other brokers
    // and, if `err` is set, possibly for others.
    bool *is_done;
    rt_err err;
    bool has_replicated;  // the reason of `err`

    struct broker_service *service;  // private from here
    size_t at, workers;
};
void bulk_end(struct broker_service *service, struct rt_arena *arena, struct bulk_end *bulk);

// Returns the error for a topic that could not be closed or deleted, or loaded for that. It is
// never BROKER_MANAGE_NOT_FOUND, which callers take for a finished deletion.
enum broker_manage_error bulk_end_error(rt_err err);

// Whether a topic has a replicator's cursor, and so perhaps messages that another cluster lacks.
bool bulk_topic_is_replicated(const struct broker_topic *topic);

#endif
