// The items of a poll whose topics live on one loop. Private to this folder.
//
// The poll's loop posts a VISIT to the worker's loop, which applies the changes of the items, reads
// the available entries of their topics, and posts the visit back. Between visits the worker posts
// one WAKE when a topic has changed. Members under "lent" belong to the worker's loop during a
// visit, else to the poll's.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_WORKER_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_WORKER_H

#include "broker/service/offsets/poll.h"
#include "broker/service/offsets/reader.h"

enum broker_item_mode { BROKER_ITEM_PAUSED, BROKER_ITEM_ACTIVE, BROKER_ITEM_REMOVED };

struct broker_worker_item {
    struct broker_poll_worker *worker;

    struct broker_poll_item shown;  // lent from here
    enum broker_item_mode wanted_mode;
    size_t bytes_max;
    struct broker_walk_place expected;  // behind the last entry that was used
    struct rt_list change_link;

    struct broker_offset_reader reader;  // the worker's loop from here
    enum broker_item_mode mode;
    struct rt_list link;  // in one of the worker's queues, or in none
    bool is_started, is_awaited;
    bool is_overdue;               // a visit has waited for it in vain
    bool is_announced;             // since it was last sought
    bool is_fetched;               // tiered storage has taken up the announcement
    size_t reserved_bytes;         // of the visit's room, while it is awaited
    uint64_t visit;                // the last one that has looked at it
    int64_t goal;                  // its limit at that time
    int64_t first_offset, offset;  // that its client has asked for: at first, and last
    char full_name[];
};

struct broker_poll_worker {
    struct broker_poll *poll;
    struct broker_service *service;
    struct rt_loop *poll_loop;
    struct broker_client_key client;
    struct rt_task wake;  // set up by the poll
    void (*returned)(struct rt_task *travel);

    bool is_visited, is_woken;  // the poll's loop
    size_t active_count;

    struct rt_task travel;  // lent from here
    struct rt_list changes, news;
    size_t room_bytes;
    bool confirms_wake;  // the last wake has arrived
    bool closes;         // the visit returns when all items are freed
    // Results of a visit. `has_advanced`: an item has advanced. `is_urgent`: one has failed, or has
    // more than fits. `has_more`: one has changed since it was examined.
    size_t read_bytes;
    bool has_advanced, is_urgent, has_more;

    // From here: the worker's loop. Items are to be examined (`changed`), wait for capacity
    // (`readable`), are busy (`awaited`), are left to the next visit (`postponed`), or are to be
    // freed (`removed`).
    struct rt_list changed, readable, awaited, postponed, removed;
    size_t item_count, reserved_bytes;
    uint64_t visits, visited_ns;
    bool has_visit, has_posted_wake;
    struct rt_flush pump;
    struct rt_timer timeout;
};

// On the poll's loop. The worker is zeroed but for its first members, `changes` and `news`.
void broker_worker_visit(struct broker_poll_worker *worker);
// On the topic's loop. Returns the first item of any poll that reads the topic, or the one after
// `previous`, or NULL if there is none.
const struct broker_worker_item *broker_worker_item_next(const struct broker_topic *topic,
                                                         const struct broker_worker_item *previous);

#endif
