#include "broker/listeners/kafka/groups/arrivals.h"

#include <string.h>

#include "broker/listeners/kafka/groups/changes.h"
#include "broker/listeners/kafka/groups/mirroring.h"
#include "broker/listeners/kafka/groups/topic_checks.h"
#include "broker/service/mirrors/commits.h"
#include "broker/service/rpc/remote.h"

// An offset that is used in another cluster is stored again after this time.
enum { RENEWAL_MS = 30 * 60 * 1000 };

enum { SILENCE_MS = 15000 };  // several heartbeats

struct arrival {
    struct broker_remote_request *request;
    struct rt_list link;
    struct broker_mirror_commit commit;
    struct rt_arena arena;
    struct kafka_topic_key key;
    struct kafka_lookup lookup;
    struct broker_machine_write write;
    struct kafka_group *writes_for;  // held; NULL: nothing is being stored
    enum broker_mirror_verdict verdict;
};

static const struct broker_refusal busy = {BROKER_REASON_NOT_READY,
                                           "The coordinator cannot store now"};

static void arrival_free(struct arrival *self) {
    rt_list_remove(&self->link);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void arrival_end(struct broker_machine_write *write, const struct broker_refusal *refusal) {
    struct arrival *self = rt_container_of(write, struct arrival, write);
    const uint8_t verdict = (uint8_t)self->verdict;
    if (self->writes_for) {
        self->writes_for->arrivals--;
        kafka_group_drop(self->writes_for);
    }
    broker_remote_answer(self->request, refusal, RT_BYTES(&verdict, 1));
    arrival_free(self);
}

// A region that returns as a standby still has the members that died with it, until their sessions
// time out. A switch back must not wait for that.
static bool is_in_use(const struct arrival *self, const struct kafka_group *group) {
    if (!kafka_group_has_members(group)) return false;
    if (!self->commit.is_on_standby || self->commit.act != BROKER_MIRROR_COMMITS) return true;
    return group->called_ms && kafka_server_now_ms(group->server) - group->called_ms < SILENCE_MS;
}

// `former` NULL: the group has no offset for this partition.
static void offset_change(struct arrival *self, struct kafka_group *group,
                          struct kafka_offset offset, const struct kafka_offset *former) {
    enum broker_mirror_act act = self->commit.act;
    uint64_t now_ms = kafka_server_wall_ms(group->server);
    bool is_young = !former || former->committed_ms + RENEWAL_MS > now_ms;
    if (act == BROKER_MIRROR_CHECKS || (act == BROKER_MIRROR_RENEWS && is_young) ||
        is_in_use(self, group) || (group->kind && !group->kind->has_offsets))
        return arrival_end(&self->write, NULL);
    if (act == BROKER_MIRROR_REMOVES && !former) {
        self->verdict = BROKER_MIRROR_ABSENT;
        return arrival_end(&self->write, NULL);
    }
    // A commit of a client that is on its way must not be overwritten.
    if (group->records[KAFKA_SECTION_PENDING] || group->appends > group->arrivals ||
        (!former &&
         !kafka_group_has_room(group, KAFKA_OFFSET_BYTES + group->key.size + offset.topic.size)))
        return arrival_end(&self->write, &busy);
    struct kafka_changes *changes = kafka_changes_begin(group, KAFKA_CHANGES_EXCLUSIVE);
    if (act == BROKER_MIRROR_RENEWS)
        offset = *former;
    else
        self->verdict = BROKER_MIRROR_CHANGED;
    offset.committed_ms = now_ms;
    const uint64_t born_min_ms = (uint64_t)self->commit.born_min_ms;
    offset.order = kafka_group_next_order(group, now_ms > born_min_ms ? now_ms : born_min_ms);
    if (act == BROKER_MIRROR_REMOVES)
        kafka_changes_remove_offset(changes, former, KAFKA_REMOVAL_STAYS_HERE);
    else
        kafka_changes_put_offset(changes, KAFKA_SECTION_OFFSETS, &offset);
    self->writes_for = group;
    group->arrivals++;
    kafka_group_hold(group);
    if (kafka_changes_store(changes, &self->write)) arrival_end(&self->write, &busy);
}

static void on_topic(struct kafka_lookup *lookup) {
    struct arrival *self = rt_container_of(lookup, struct arrival, lookup);
    const struct broker_mirror_commit *commit = &self->commit;
    const struct kafka_topic *topic = lookup->topics;
    struct kafka_group *group = kafka_group_open(self->request->state, self->request->key);
    rt_list_remove(&self->link);
    if (topic->presence == KAFKA_TOPIC_UNDECIDED || kafka_group_is_former(group))
        return arrival_end(&self->write, &busy);
    if (topic->presence != KAFKA_TOPIC_EXISTS || commit->partition >= topic->partitions ||
        !group->server->settings->mirrors_groups)
        return arrival_end(&self->write, NULL);
    struct kafka_offset former, offset = {.topic = commit->topic,
                                          .partition = (int32_t)commit->partition,
                                          .topic_id = topic->id,
                                          .offset = commit->offset,
                                          .leader_epoch = -1};
    bool has_former = kafka_group_offset(group, &offset, &former) &&
                      kafka_topic_has_id(topic, &former.topic_id) && former.offset >= 0;
    if (has_former && former.offset != commit->shown) {
        self->verdict = BROKER_MIRROR_OUTDATED;
        kafka_group_mirror_later(group, former.committed_ms);
        kafka_mirroring_hurry(group->coordinator);
        return arrival_end(&self->write, NULL);
    }
    if (kafka_group_born_ms(group) < commit->born_min_ms &&
        (has_former || commit->act != BROKER_MIRROR_REMOVES)) {
        self->verdict = BROKER_MIRROR_SEPARATE;
        return arrival_end(&self->write, NULL);
    }
    offset_change(self, group, offset, has_former ? &former : NULL);
}

static void arrival_run(struct broker_remote_request *request) {
    static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED,
                                                    "The commit of a mirror is malformed"};
    struct kafka_coordinator *coordinator = request->state;
    struct arrival *self = RT_NEW(struct arrival);
    self->request = request;
    self->write.done = arrival_end;
    self->verdict = BROKER_MIRROR_UNCHANGED;
    rt_list_push_back(&coordinator->arrivals, &self->link);
    if (!broker_mirror_commit_decode(request->bytes, &self->commit) ||
        memchr(self->commit.topic.data, '/', self->commit.topic.size))
        return arrival_end(&self->write, &malformed);
    const struct kafka_group *group = kafka_group_open(coordinator, request->key);
    if (!group) return arrival_end(&self->write, NULL);  // no group can have this name
    self->key = (struct kafka_topic_key){.name = self->commit.topic,
                                         .partitions_min = self->commit.partition + 1};
    self->lookup =
        (struct kafka_lookup){.space = rt_arena_optional_text(&self->arena, group->space),
                              .keys = &self->key,
                              .count = 1,
                              .arena = &self->arena,
                              .done = on_topic};
    kafka_lookup_start(coordinator->server, &self->lookup);
}

void kafka_arrivals_handler_add(struct kafka_server *server) {
    const struct broker_remote_handler handler = {.name = BROKER_MIRROR_COMMIT_HANDLER,
                                                  .machines = kafka_group_machines(server),
                                                  .run = arrival_run};
    broker_remote_handler_add(server->service, &handler);
}

void kafka_arrivals_abandon(struct kafka_coordinator *coordinator) {
    rt_list_each_safe (node, &coordinator->arrivals) {
        struct arrival *self = rt_container_of(node, struct arrival, link);
        kafka_lookup_abandon(&self->lookup);
        arrival_free(self);
    }
}
