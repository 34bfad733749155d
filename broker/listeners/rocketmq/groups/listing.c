// The groups of a namespace or of a topic, from one coordinator after another.
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/service/groups/group.h"
#include "broker/service/identity/further.h"
#include "runtime/json/json.h"

struct listing {
    struct rt_bytes topic;  // empty: all groups are wanted, with their settings
    json_t *groups;         // by name
    uint32_t partition;
    struct rocketmq_request *request;
    struct broker_permission permission;
};

static void listing_answer(struct rocketmq_request *request, struct listing *self) {
    if (!self->topic.size)
        return rocketmq_answer_json(request,
                                    json_pack("{so}", "subscriptionGroupTable", self->groups));
    json_t *names = json_array();
    for (void *at = json_object_iter(self->groups); at;
         at = json_object_iter_next(self->groups, at))
        json_array_append_new(names, json_string(json_object_iter_key(at)));
    json_decref(self->groups);
    rocketmq_answer_json(request, json_pack("{so}", "groupList", names));
}

// As in Kafka, a list has the groups that the client may describe, or all by an ACL on the cluster.
static struct broker_access access_of(const struct listing *self, const char *group) {
    struct broker_access access =
        rocketmq_group_access(self->request->conn, rt_bytes_of(group), BROKER_OP_DESCRIBE);
    access.query.or_cluster = BROKER_OP_DESCRIBE;
    access.is_quiet = true;
    return access;
}

static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct listing *self = rt_container_of(permission, struct listing, permission);
    struct rocketmq_request *request = self->request;
    if (err == RT_EACCESS || err == RT_ENOTFOUND) err = RT_OK;
    for (void *at = json_object_iter(self->groups); at && !err;) {
        const char *group = json_object_iter_key(at);
        const struct broker_access access = access_of(self, group);
        at = json_object_iter_next(self->groups, at);
        err = broker_permission_decide_further(permission, &request->conn->principal, &access);
        if (err != RT_EACCESS) continue;
        json_object_del(self->groups, group);
        err = RT_OK;
    }
    if (!err) return listing_answer(request, self);
    json_decref(self->groups);
    rocketmq_fail_for_now(request, "Permissions cannot be checked now");
}

static void groups_filter(struct listing *self) {
    const struct broker_access access = access_of(self, "");
    broker_permission_check(&self->permission, &self->request->conn->principal, &access,
                            on_permission_checked);
}

static void groups_merge(struct listing *self, struct rt_bytes parts) {
    for (struct rt_reader reader = rt_reader_over(parts); rt_reader_left(&reader);) {
        const struct rt_bytes name = broker_sized_read(&reader);
        json_t *key = rt_json_text(name);
        json_object_set_new(self->groups, json_string_value(key),
                            self->topic.size
                                ? json_null()
                                : rocketmq_settings_json(name, broker_sized_read(&reader)));
        json_decref(key);
    }
}

// A coordinator is addressed by the name of any of its groups. While the number of coordinators is
// unknown, the call goes to one that may be asked again later.
static void on_groups_listed(struct rocketmq_request *request, const struct broker_refusal *refusal,
                             struct rt_bytes answer) {
    struct listing *self = request->state;
    const struct coord_groups *coordinators = rocketmq_groups_of(request->server)->coordinators;
    const uint32_t count = broker_machines_count(coordinators->machines);
    if (refusal) {
        json_decref(self->groups);
        return rocketmq_fail(request, refusal);
    }
    groups_merge(self, answer);
    if (count && self->partition >= count) return groups_filter(self);
    const struct rt_bytes group = coord_group_name_at(request->conn->space, self->partition,
                                                      count ? count : 1, &request->arena);
    self->partition += count > 0;
    rocketmq_coordinator_ask(request, group, ROCKETMQ_LIST_GROUPS, self->topic, on_groups_listed);
}

// `connected` has the groups whose members subscribe to the topic.
static void listing_start(struct rocketmq_request *request, struct rt_bytes connected) {
    struct listing *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    if (request->header.code == PROTO_ROCKETMQ_LIST_GROUPS_OF_TOPIC)
        self->topic = rocketmq_field(request, "topic");
    self->request = request;
    self->groups = json_object();
    on_groups_listed(request, NULL, connected);
}

void rocketmq_groups_list_handle(struct rocketmq_request *request) {
    listing_start(request, RT_BYTES(NULL, 0));
}

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct rt_buf query = {0};
    rocketmq_part_append(&query, rt_bytes_of(request->conn->space));
    rt_buf_append(&query, topic->given);
    rocketmq_request_fanout(request, ROCKETMQ_ASK_READERS, rt_buf_bytes(&query), listing_start);
    rt_buf_fini(&query);
}

void rocketmq_readers_list_handle(struct rocketmq_request *request) {
    rocketmq_request_find_topic(request, rocketmq_field(request, "topic"), BROKER_OP_DESCRIBE,
                                on_topic_found);
}
