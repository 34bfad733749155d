#include "broker/features/groups/groups.h"

#include <string.h>

#include "broker/features/features.h"
#include "broker/features/replication/replication.h"
#include "broker/records/follower.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/pieces.h"
#include "runtime/log.h"

// The groups that topics of this loop belong to.
struct groups {
    struct broker_common common;
    struct group *items;  // uthash by name
    bool is_closing;
};

struct group {
    struct broker_group base;
    UT_hash_handle hh;
    struct groups *all;
    struct rt_list topics;  // struct member
    struct rt_timer turn;   // when the group may deliver more
    struct broker_follower *follower;
    char name[];
};

// A topic in a group.
struct member {
    struct broker_feature feature;
    struct group *group;             // NULL: it has left the group
    struct rt_list link;             // in group->topics
    bool is_waiting;                 // until the group may deliver more
    struct broker_group_usage seen;  // deliveries that were counted
};

static struct groups *groups_of(const struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &broker_feature_groups);
    return common ? rt_container_of(common, struct groups, common) : NULL;
}

static struct member *member_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct member, feature);
}

static struct group *group_of(const struct broker_group *base) {
    return rt_container_of(base, struct group, base);
}

struct broker_group *broker_group_next(const struct broker_topics *topics,
                                       const struct broker_group *last) {
    const struct groups *all = groups_of(topics);
    struct group *next = last ? group_of(last)->hh.next : all ? all->items : NULL;
    return next ? &next->base : NULL;
}

static struct group *group_find(const struct groups *all, const char *name) {
    struct group *group = NULL;
    HASH_FIND(hh, all->items, name, strlen(name), group);
    return group;
}

struct broker_group *broker_group_find(const struct broker_topics *topics, const char *name) {
    const struct groups *all = groups_of(topics);
    struct group *group = all ? group_find(all, name) : NULL;
    return group ? &group->base : NULL;
}

// THE RECORD

static struct broker_rate_limit limit_of(const json_t *record, const char *messages,
                                         const char *bytes) {
    return (struct broker_rate_limit){.messages =
                                          json_integer_value(json_object_get(record, messages)),
                                      .bytes = json_integer_value(json_object_get(record, bytes)),
                                      .period_s = 1};
}

static uint64_t rate_wait_ns(const struct group *group, enum broker_flow flow) {
    const struct broker_group_side *side = &group->base.sides[flow];
    return broker_rate_wait(&side->rate, &side->share,
                            rt_loop_now(group->all->common.topics->loop));
}

// Recomputes the wait for the new share. An idle loop has a small share, which could otherwise
// delay its first second of traffic for very long.
void broker_group_set_rate_share(struct broker_group *base, enum broker_flow flow,
                                 const struct broker_rate_limit *share) {
    struct group *group = group_of(base);
    struct broker_group_side *side = &base->sides[flow];
    broker_rate_adapt(&side->rate, &side->share, share,
                      rt_loop_now(group->all->common.topics->loop));
    side->share = *share;
    if (flow == BROKER_FLOW_DISPATCH && rt_timer_is_armed(&group->turn))
        rt_timer_after(&group->turn, rate_wait_ns(group, flow));
}

static void limit_set(struct group *group, enum broker_flow flow, struct broker_rate_limit limit) {
    struct broker_group_side *side = &group->base.sides[flow];
    if (limit.messages == side->limit.messages && limit.bytes == side->limit.bytes) return;
    side->limit = limit;
    broker_group_set_rate_share(&group->base, flow, &limit);  // until the limits are divided again
}

static void on_read_failed(void *owner, rt_err err) {
    const struct group *group = owner;
    rt_log_warn("broker", "the limits of a resource group cannot be read group=%s err=%s",
                group->name, rt_err_name(err));
}

// Without a record the group has no limits. After an error the last ones stay.
static void on_record_read(void *owner, const struct meta_record_op *read) {
    struct group *group = owner;
    json_t *record = NULL;
    const rt_err err = read ? rt_json_parse(read->data, &record, NULL) : RT_OK;
    if (err) return on_read_failed(group, err);
    limit_set(group, BROKER_FLOW_PUBLISH,
              limit_of(record, "publishRateInMsgs", "publishRateInBytes"));
    limit_set(group, BROKER_FLOW_DISPATCH,
              limit_of(record, "dispatchRateInMsgs", "dispatchRateInBytes"));
    json_decref(record);
}

// MEMBERS

// Called when the group may deliver more.
static void dispatch_resume_fire(struct rt_timer *timer) {
    const struct group *group = rt_container_of(timer, const struct group, turn);
    rt_list_each_safe (node, &group->topics) {
        struct member *member = rt_container_of(node, struct member, link);
        if (!member->is_waiting) continue;
        member->is_waiting = false;
        broker_topic_wake(member->feature.topic);
    }
}

static struct group *group_ensure(struct groups *all, const char *name) {
    struct group *group = group_find(all, name);
    struct broker_topics *topics = all->common.topics;
    size_t size = strlen(name);
    if (group) return group;
    group = rt_alloc_zero(1, sizeof(*group) + size + 1);
    memcpy(group->name, name, size);
    group->base.name = group->name;
    group->all = all;
    rt_list_init(&group->topics);
    rt_timer_init(&group->turn, topics->loop, dispatch_resume_fire, "broker.resource_group_turn");
    broker_topics_hold(topics);
    HASH_ADD_KEYPTR(hh, all->items, group->name, size, group);
    const struct broker_follower_options options = {.loop = topics->loop,
                                                    .records = topics->storage->context.records,
                                                    .retry = RT_RETRY_LONG,
                                                    .owner = group,
                                                    .changed = on_record_read,
                                                    .failed = on_read_failed};
    group->follower = broker_follower_start(&options, "/admin/resourcegroups/", name);
    return group;
}

static void group_free(struct group *group) {
    struct groups *all = group->all;
    struct broker_topics *topics = all->common.topics;
    broker_follower_stop(group->follower);
    rt_timer_cancel(&group->turn);
    HASH_DEL(all->items, group);
    rt_free(group);
    if (all->is_closing && !all->items) rt_free(all);
    broker_topics_drop(topics);
}

static void group_leave(struct member *member) {
    struct group *group = member->group;
    member->group = NULL;
    member->is_waiting = false;
    if (!group) return;
    rt_list_remove(&member->link);
    if (rt_list_is_empty(&group->topics)) group_free(group);
}

static void group_join(struct broker_topic *topic, const char *name) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_groups);
    struct groups *all = groups_of(topic->topics);
    if (feature && member_of(feature)->group && strcmp(member_of(feature)->group->name, name) == 0)
        return;
    if (!feature) {
        feature = &RT_NEW(struct member)->feature;
        broker_feature_add(topic, feature, &broker_feature_groups);
    }
    struct member *member = member_of(feature);
    const struct broker_traffic *out = broker_passed(topic->out);
    struct group *group = *name ? group_ensure(all, name) : NULL;
    group_leave(member);
    member->group = group;
    member->seen = (struct broker_group_usage){out->messages.count, out->bytes.count};
    if (group) rt_list_push_back(&group->topics, &member->link);
    broker_topic_wake(topic);  // it may have waited for its former group
}

// Searches the text before parsing it: most records lack the member, and there may be very many
// topics.
static json_t *name_read(struct rt_bytes record, const char *member) {
    json_t *all = NULL;
    if (!record.size || !memmem(record.data, record.size, member, strlen(member))) return NULL;
    RT_IGNORE(rt_json_parse(record, &all, NULL));
    json_t *name = json_incref(json_object_get(all, member));
    json_decref(all);
    if (json_string_length(name)) return name;
    json_decref(name);
    return NULL;
}

static void on_settings_change(struct broker_topic *topic) {
    const struct broker_feature *feature = broker_feature_of(topic, &broker_feature_groups);
    const struct broker_name *name = &topic->name;
    struct rt_bytes space = broker_name_namespace(name);
    json_t *group = NULL;
    // Skips system topics: one connection of the broker writes to those of all tenants, and must
    // not be throttled.
    if (!groups_of(topic->topics) || broker_topic_is_internal(name)) return;
    if (topic->overrides) group = name_read(rt_buf_bytes(topic->overrides), "resourceGroupName");
    if (!group)
        group = name_read(broker_namespace_record(&topic->topics->spaces, space),
                          "resource_group_name");
    if (feature || group) group_join(topic, group ? json_string_value(group) : "");
    json_decref(group);
}

static void destroy(struct broker_feature *feature) {
    group_leave(member_of(feature));
    rt_free(member_of(feature));
}

// PUBLISHING

static void usage_charge(struct group *group, enum broker_flow flow, uint64_t messages,
                         uint64_t bytes) {
    struct broker_group_side *side = &group->base.sides[flow];
    side->used.messages += messages;
    side->used.bytes += bytes;
    broker_rate_take(&side->rate, &side->share, rt_loop_now(group->all->common.topics->loop),
                     messages, bytes);
}

static uint64_t publish_wait_ns(const struct group *group) {
    const struct broker_group_side *side = &group->base.sides[BROKER_FLOW_PUBLISH];
    return broker_rate_share_wait(&side->rate, &side->share, &side->limit,
                                  rt_loop_now(group->all->common.topics->loop));
}

uint64_t broker_group_publish_wait(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_groups);
    return feature && member_of(feature)->group ? publish_wait_ns(member_of(feature)->group) : 0;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct group *group = member_of(feature)->group;
    (void)entry;
    const struct broker_pieces *pieces = publish->pieces;
    // A split batch is charged once, as the producer has sent it.
    if (!group || (pieces && publish != pieces->publishes)) return BROKER_PUBLISH_CONTINUE;
    const struct broker_stored *sent = pieces ? &pieces->whole->stored : &publish->stored;
    usage_charge(group, BROKER_FLOW_PUBLISH, sent->messages, sent->bytes);
    uint64_t wait_ns = publish_wait_ns(group);
    if (wait_ns) {
        feature->topic->throttled++;
        publish->producer->events->throttled(publish->producer, wait_ns);
    }
    return BROKER_PUBLISH_CONTINUE;
}

// Slows down all producers of the topic, since it is not known which one sent the entry.
static struct broker_pieces *publish_charge(struct broker_feature *feature,
                                            const struct broker_entry_facts *facts,
                                            struct rt_slice entry) {
    struct group *group = member_of(feature)->group;
    if (!group) return NULL;
    usage_charge(group, BROKER_FLOW_PUBLISH, facts->messages, entry.size);
    uint64_t wait_ns = publish_wait_ns(group);
    if (!wait_ns) return NULL;
    feature->topic->throttled++;
    rt_list_each (node, &feature->topic->producers) {
        struct broker_producer *producer = rt_container_of(node, struct broker_producer, link);
        producer->events->throttled(producer, wait_ns);
    }
    return NULL;
}

// DISPATCH. What the topic has delivered is known from its statistics.

static void dispatched_traffic_charge(struct member *member) {
    const struct broker_traffic *out = broker_passed(member->feature.topic->out);
    usage_charge(member->group, BROKER_FLOW_DISPATCH, out->messages.count - member->seen.messages,
                 out->bytes.count - member->seen.bytes);
    member->seen = (struct broker_group_usage){out->messages.count, out->bytes.count};
}

static enum broker_dispatch_decision dispatch_decide(struct broker_subscription *subscription,
                                                     const struct managed_entry *entry,
                                                     const struct broker_entry_facts *facts) {
    struct broker_feature *feature = broker_feature_of(subscription->topic, &broker_feature_groups);
    struct member *member = feature ? member_of(feature) : NULL;
    (void)entry;
    (void)facts;
    // Replicators have a rate of their own.
    if (!member || !member->group || broker_replication_cluster(subscription))
        return BROKER_DISPATCH_SEND;
    dispatched_traffic_charge(member);
    uint64_t wait_ns = rate_wait_ns(member->group, BROKER_FLOW_DISPATCH);
    if (!wait_ns) return BROKER_DISPATCH_SEND;
    member->is_waiting = true;
    if (!rt_timer_is_armed(&member->group->turn)) rt_timer_after(&member->group->turn, wait_ns);
    return BROKER_DISPATCH_WAIT;
}

static bool groups_get_blocked_reason(const struct broker_feature *feature,
                                      const struct broker_subscription *subscription,
                                      struct broker_blocked_reason *why) {
    const struct member *member = rt_container_of(feature, const struct member, feature);
    uint64_t wait_ns = member->is_waiting ? rate_wait_ns(member->group, BROKER_FLOW_DISPATCH) : 0;
    (void)subscription;
    *why = (struct broker_blocked_reason){
        .block = BROKER_BLOCK_RATE,
        .until_ms = broker_stats_now_ms(feature->topic->topics) + wait_ns / RT_NS_PER_MS + 1};
    return wait_ns != 0;
}

// LOOPS

static void on_loop_start(struct broker_topics *topics) {
    broker_common_add(topics, &RT_NEW(struct groups)->common, &broker_feature_groups);
}

static void on_loop_stop(struct broker_common *common) {
    struct groups *self = rt_container_of(common, struct groups, common);
    self->is_closing = true;  // topics leave their groups when they close
    if (!self->items) rt_free(self);
}

const struct broker_feature_kind broker_feature_groups = {
    .name = "resource_groups",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_settings_change = on_settings_change,
    .destroy = destroy,
    .check_publish = check_publish,
    .on_nonpersistent_entry = publish_charge,
    .filter_entry = dispatch_decide,
    .get_blocked_reason = groups_get_blocked_reason,
};
