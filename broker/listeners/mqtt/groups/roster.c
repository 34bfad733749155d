// The shared groups that a shard holds. After each change the shard sends the whole list to the
// registry, one call at a time, so a lost or repeated call does no harm.
#include <assert.h>

#include "broker/listeners/mqtt/groups/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/backoff.h"

// WAITS

static void waits_complete(struct rt_list *list, uint8_t code) {
    struct rt_list due;
    rt_list_init(&due);
    rt_list_splice(&due, list);
    for (struct rt_list *node; (node = rt_list_pop_front(&due));) {
        struct mqtt_group_wait *wait = rt_container_of(node, struct mqtt_group_wait, link);
        wait->done(wait, code);
    }
}

static void decided_waits_complete(struct rt_flush *flush) {
    struct mqtt_roster *roster = rt_container_of(flush, struct mqtt_roster, completion);
    waits_complete(&roster->granted, PROTO_MQTT_SUCCESS);
    waits_complete(&roster->refused, PROTO_MQTT_QUOTA_EXCEEDED);
}

static void group_waits_grant_or_refuse(struct mqtt_group *group) {
    struct mqtt_roster *roster = group->roster;
    rt_list_splice(group->number ? &roster->granted : &roster->refused, &group->waits);
    rt_flush_later(roster->groups->shard->loop, &roster->completion);
}

void mqtt_group_await(struct mqtt_group *group, struct mqtt_group_wait *wait,
                      mqtt_group_ready_fn *done) {
    wait->done = done;
    if (!mqtt_budget_admits_consumer(group->roster->budget)) {
        rt_list_push_back(&group->roster->refused, &wait->link);
        return rt_flush_later(group->roster->groups->shard->loop, &group->roster->completion);
    }
    rt_list_push_back(&group->waits, &wait->link);
    if (group->number || group->size > MQTT_GROUP_FILTER_MAX)
        return group_waits_grant_or_refuse(group);
    if (!group->place) mqtt_roster_send_later(group->roster);
}

void mqtt_group_wait_abandon(struct mqtt_group_wait *wait) {
    if (wait->link.next) rt_list_remove(&wait->link);
}

// SENDING THE LIST

void mqtt_roster_send_later(struct mqtt_roster *roster) {
    roster->is_outdated = true;
    if (roster->groups->shard->is_serving && !roster->is_sending &&
        !rt_timer_is_armed(&roster->timer))
        rt_timer_after(&roster->timer, 0);
}

// The answer has a be64 for each group of the list: its number, or 0 if it is refused.
static void on_registry_answered(struct broker_remote_call *call,
                                 const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct mqtt_roster *roster = rt_container_of(call, struct mqtt_roster, call);
    roster->is_sending = false;
    if (refusal) return rt_timer_backoff(&roster->timer, RT_RETRY_FAST, ++roster->failures);
    roster->failures = 0;
    for (struct mqtt_group *group = roster->by_filter; group; group = group->hh.next) {
        if (!group->place) continue;
        struct rt_reader r =
            rt_reader_over(rt_bytes_skip(answer, (group->place - 1) * sizeof(uint64_t)));
        uint64_t number = rt_read_be64(&r);
        if (!group->is_new && number != group->number)
            rt_flush_later(roster->groups->shard->loop, &roster->change);
        group->number = number;
        group->is_new &= !number;
        group->place = 0;
        group_waits_grant_or_refuse(group);
    }
    if (roster->is_outdated) mqtt_roster_send_later(roster);
}

static void on_group_changes_stored(struct mqtt_waiter *waiter) {
    struct mqtt_roster *roster = rt_container_of(waiter, struct mqtt_roster, waiter);
    roster->call = (struct broker_remote_call){.bytes = rt_buf_bytes(&roster->list),
                                               .done = on_registry_answered};
    mqtt_shard_call(roster->groups->shard->shards,
                    mqtt_registry_placement(rt_buf_bytes(&roster->space)), MQTT_PART_GROUPS,
                    &roster->call);
    rt_buf_fini(&roster->list);
}

// Groups with members come first, and always fit.
static void group_list_encode(struct mqtt_roster *roster) {
    const struct mqtt_shard *shard = roster->groups->shard;
    struct rt_writer w = rt_writer_into(&roster->list);
    size_t count = 0;
    broker_sized_write(&w, rt_buf_bytes(&roster->space));
    rt_write_varint(&w, shard->index);
    rt_write_be64(&w, shard->created_ms);
    rt_write_be64(&w, shard->epoch);
    rt_write_be64(&w, ++roster->serial);
    for (uint8_t is_new = 0; is_new <= 1; is_new++) {
        for (struct mqtt_group *group = roster->by_filter; group; group = group->hh.next) {
            if (group->is_new != is_new) continue;
            if (is_new && w.written > MQTT_GROUPS_BYTES_MAX) group_waits_grant_or_refuse(group);
            group->place = is_new && rt_list_is_empty(&group->waits) ? 0 : ++count;
            if (!group->place) continue;
            rt_write_varint(&w, is_new);
            broker_sized_write(&w, mqtt_group_filter(group));
        }
    }
}

// A group may end only after the end of its last subscription is stored.
static void group_list_send(struct rt_timer *timer) {
    struct mqtt_roster *roster = rt_container_of(timer, struct mqtt_roster, timer);
    struct mqtt_shard *shard = roster->groups->shard;
    if (!roster->is_enrolled) {
        broker_sized_write(mqtt_record_begin(shard, MQTT_PART_GROUPS, MQTT_GROUPS_ENROLLED),
                           rt_buf_bytes(&roster->space));
        mqtt_record_end(shard);
    }
    roster->is_sending = true;
    roster->is_outdated = false;
    group_list_encode(roster);
    mqtt_shard_wait_stored(shard, &roster->waiter, on_group_changes_stored);
}

// GROUPS

struct mqtt_group *mqtt_group_hold(struct mqtt_shard *shard, struct rt_bytes space,
                                   struct rt_bytes filter) {
    struct mqtt_roster *roster = mqtt_roster_ensure(shard->parts[MQTT_PART_GROUPS], space);
    unsigned hash = mqtt_group_hash(roster->groups, filter);
    struct mqtt_group *group = NULL;
    HASH_FIND_BYHASHVALUE(hh, roster->by_filter, filter.data, filter.size, hash, group);
    if (!group) {
        group = rt_alloc_zero(1, sizeof(*group) + filter.size);
        group->roster = roster;
        group->is_new = shard->is_serving;
        group->size = filter.size;
        memcpy(group->filter, filter.data, filter.size);
        rt_list_init(&group->waits);
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, roster->by_filter, group->filter, filter.size, hash, group);
    }
    group->holds++;
    return group;
}

void mqtt_group_drop(struct mqtt_group *group) {
    if (--group->holds) return;
    assert(rt_list_is_empty(&group->waits));
    if (!group->is_new || group->place) mqtt_roster_send_later(group->roster);
    HASH_DEL(group->roster->by_filter, group);
    rt_free(group);
}

struct rt_bytes mqtt_group_filter(const struct mqtt_group *group) {
    return RT_BYTES(group->filter, group->size);
}

// ROSTERS

static void on_group_numbers_changed(struct rt_flush *flush) {
    mqtt_members_update(rt_container_of(flush, struct mqtt_roster, change));
}

struct mqtt_roster *mqtt_roster_ensure(struct mqtt_groups *groups, struct rt_bytes space) {
    struct mqtt_roster *roster = NULL;
    HASH_FIND(hh, groups->rosters, space.data, space.size, roster);
    if (roster) return roster;
    roster = RT_NEW(struct mqtt_roster);
    roster->groups = groups;
    roster->feed = mqtt_feed_ensure(groups->shard, space);
    roster->budget = mqtt_budget_hold(groups->shard->shards, space);
    rt_buf_append(&roster->space, space);
    rt_list_init(&roster->members);
    rt_list_init(&roster->granted);
    rt_list_init(&roster->refused);
    rt_flush_init(&roster->completion, decided_waits_complete, "mqtt.group_waits");
    rt_flush_init(&roster->change, on_group_numbers_changed, "mqtt.group_members");
    rt_timer_init(&roster->timer, groups->shard->loop, group_list_send, "mqtt.group_list");
    mqtt_feed_observe(roster->feed, MQTT_FEED_GROUPS, &roster->change);
    HASH_ADD_KEYPTR(hh, groups->rosters, roster->space.data, space.size, roster);
    return roster;
}

void mqtt_roster_free(struct mqtt_roster *roster) {
    struct rt_loop *loop = roster->groups->shard->loop;
    assert(!roster->by_filter && rt_list_is_empty(&roster->members));
    rt_flush_forget(loop, &roster->completion);
    rt_flush_forget(loop, &roster->change);
    rt_timer_cancel(&roster->timer);
    mqtt_waiter_cancel(&roster->waiter);
    broker_remote_call_abandon(&roster->call);
    HASH_DEL(roster->groups->rosters, roster);
    mqtt_budget_drop(roster->budget);
    rt_buf_fini(&roster->list);
    rt_buf_fini(&roster->space);
    rt_free(roster);
}
