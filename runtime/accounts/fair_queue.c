#include "runtime/accounts/fair_queue.h"

#include <string.h>

#include "runtime/hash.h"

struct rt_fair_queue_group {  // exists while it has members
    UT_hash_handle hh;
    struct rt_list link, members;
    char name[];
};

void rt_fair_queue_init(struct rt_fair_queue *turns) {
    turns->groups = NULL;
    rt_list_init(&turns->order);
}

void rt_fair_queue_add(struct rt_fair_queue *turns, struct rt_fair_queue_member *turn,
                       struct rt_bytes name) {
    struct rt_fair_queue_group *group = NULL;
    HASH_FIND(hh, turns->groups, name.data, name.size, group);
    if (!group) {
        group = rt_alloc(sizeof(*group) + name.size);
        if (name.size) memcpy(group->name, name.data, name.size);
        rt_list_init(&group->members);
        rt_list_push_back(&turns->order, &group->link);
        HASH_ADD_KEYPTR(hh, turns->groups, group->name, name.size, group);
    }
    turn->group = group;
    rt_list_push_back(&group->members, &turn->link);
}

void rt_fair_queue_remove(struct rt_fair_queue *turns, struct rt_fair_queue_member *turn) {
    struct rt_fair_queue_group *group = turn->group;
    if (!group) return;
    turn->group = NULL;
    rt_list_remove(&turn->link);
    if (!rt_list_is_empty(&group->members)) return;
    rt_list_remove(&group->link);
    HASH_DEL(turns->groups, group);
    rt_free(group);
}

// Moves the first node to the end, and returns it.
static struct rt_list *list_rotate(struct rt_list *list) {
    struct rt_list *first = list->next;
    rt_list_remove(first);
    rt_list_push_back(list, first);
    return first;
}

struct rt_fair_queue_member *rt_fair_queue_next(struct rt_fair_queue *turns) {
    struct rt_list *first = list_rotate(&turns->order);
    struct rt_fair_queue_group *group = rt_container_of(first, struct rt_fair_queue_group, link);
    first = list_rotate(&group->members);
    return rt_container_of(first, struct rt_fair_queue_member, link);
}
