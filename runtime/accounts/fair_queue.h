// A queue in which groups, such as tenants, take turns, and so do the members of a group. A group
// with many members thus gets no more turns than one with a single member.
#ifndef GEMINGA_RUNTIME_ACCOUNTS_FAIR_QUEUE_H
#define GEMINGA_RUNTIME_ACCOUNTS_FAIR_QUEUE_H

#include "runtime/bytes.h"
#include "runtime/list.h"

struct rt_fair_queue {
    struct rt_fair_queue_group *groups;  // uthash by name; NULL: the queue is empty
    struct rt_list order;              // the same, in the order of their turns
};

// Embedded in a member, and zeroed at first.
struct rt_fair_queue_member {
    struct rt_fair_queue_group *group;  // NULL: it is not in the queue
    struct rt_list link;
};

// An empty queue holds no memory.
void rt_fair_queue_init(struct rt_fair_queue *turns);
// Adds a member that is not in the queue. The name of its group is copied.
void rt_fair_queue_add(struct rt_fair_queue *turns, struct rt_fair_queue_member *turn,
                       struct rt_bytes name);
void rt_fair_queue_remove(struct rt_fair_queue *turns,
                          struct rt_fair_queue_member *turn);  // idempotent
// Returns the member whose turn it is, which stays in the queue, behind all others. The queue must
// not be empty.
struct rt_fair_queue_member *rt_fair_queue_next(struct rt_fair_queue *turns);

#endif
