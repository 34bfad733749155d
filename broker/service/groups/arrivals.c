#include "broker/service/groups/arrivals.h"

#include <string.h>

#include "broker/service/groups/changes.h"
#include "broker/service/groups/mirroring.h"
#include "broker/service/groups/topics.h"
#include "broker/service/mirrors/commits.h"
#include "broker/service/rpc/remote.h"

// An offset that another cluster still uses is stored again once it is this old.
enum { RENEWAL_MS = 30 * 60 * 1000 };

struct arrival {
    struct broker_remote_request *request;
    struct rt_list link;
    struct broker_mirror_commit commit;
    struct rt_arena arena;
    struct coord_topic_key key;
    struct coord_lookup lookup;
    struct broker_machine_write write;
    struct coord_group *writes_for;  // held; NULL: nothing is being stored
    enum broker_mirror_verdict verdict;
};

static const struct broker_refusal busy = {BROKER_REASON_NOT_READY,
                                           "The coordinator cannot store now"};

static void arrival_free(struct arrival *self) {
    rt_list_remove(&self->link);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static void mirror_commit_reply(struct broker_machine_write *write,
                                const struct broker_refusal *refusal) {
    struct arrival *self = rt_container_of(write, struct arrival, write);
    const uint8_t verdict = (uint8_t)self->verdict;
    if (self->writes_for) {
        self->writes_for->arrivals--;
        coord_group_drop(self->writes_for);
    }
    broker_remote_answer(self->request, refusal, RT_BYTES(&verdict, 1));
    arrival_free(self);
}

// `former` is NULL if the group has no offset for this partition.
static void mirror_commit_apply(struct arrival *self, struct coord_group *group,
                                struct coord_offset offset, const struct coord_offset *former) {
    enum broker_mirror_act act = self->commit.act;
    uint64_t now_ms = coord_wall_ms(group->groups);
    bool is_young = !former || former->committed_ms + RENEWAL_MS > now_ms;
    const bool is_restored = self->commit.shown == BROKER_MIRROR_SHOWN_RESTORED;
    if (act == BROKER_MIRROR_CHECKS || (act == BROKER_MIRROR_RENEWS && is_young) ||
        (coord_group_has_members(group) && !is_restored) ||
        (group->kind && !group->kind->has_offsets))
        return mirror_commit_reply(&self->write, NULL);
    if (act == BROKER_MIRROR_REMOVES && !former) {
        self->verdict = BROKER_MIRROR_ABSENT;
        return mirror_commit_reply(&self->write, NULL);
    }
    // Must not overwrite a client's commit that is still in flight.
    if (group->records[COORD_SECTION_PENDING] || group->appends > group->arrivals ||
        (!former &&
         !coord_group_has_memory(group, COORD_OFFSET_BYTES + group->key.size + offset.topic.size)))
        return mirror_commit_reply(&self->write, &busy);
    struct coord_changes *changes = coord_changes_begin(group, COORD_CHANGES_EXCLUSIVE);
    if (act == BROKER_MIRROR_RENEWS)
        offset = *former;
    else
        self->verdict = BROKER_MIRROR_CHANGED;
    offset.committed_ms = now_ms;
    const uint64_t born_min_ms = (uint64_t)self->commit.born_min_ms;
    offset.order =
        coord_group_next_commit_order(group, now_ms > born_min_ms ? now_ms : born_min_ms);
    if (act == BROKER_MIRROR_REMOVES)
        coord_changes_remove_offset(changes, former, COORD_REMOVAL_STAYS_HERE);
    else
        coord_changes_put_offset(changes, COORD_SECTION_OFFSETS, &offset);
    self->writes_for = group;
    group->arrivals++;
    coord_group_hold(group);
    if (coord_changes_store(changes, &self->write)) mirror_commit_reply(&self->write, &busy);
}

// If `topic` is not NULL, an offset that was committed for it is answered as -1.
static void last_offset_reply(struct arrival *self, struct coord_group *group,
                              const struct coord_topic *topic) {
    const struct coord_offset wanted = {.topic = self->commit.topic,
                                        .partition = (int32_t)self->commit.partition};
    struct coord_offset last;
    if (!coord_group_offset(group, &wanted, &last)) return mirror_commit_reply(&self->write, NULL);
    if (topic && topic->presence == COORD_TOPIC_UNDECIDED)
        return mirror_commit_reply(&self->write, &busy);
    if (topic && coord_topic_has_id(topic, &last.topic_id)) last.offset = -1;
    uint8_t answer[1 + 2 * sizeof(uint64_t)];
    struct rt_writer writer = rt_writer_over(answer, sizeof(answer));
    rt_write_u8(&writer, (uint8_t)self->verdict);
    rt_write_be64(&writer, (uint64_t)last.offset);
    rt_write_be64(&writer, last.committed_ms);
    broker_remote_answer(self->request, NULL, RT_BYTES(answer, sizeof(answer)));
    arrival_free(self);
}

static void on_topic_found(struct coord_lookup *lookup) {
    struct arrival *self = rt_container_of(lookup, struct arrival, lookup);
    const struct broker_mirror_commit *commit = &self->commit;
    const struct coord_topic *topic = lookup->topics;
    struct coord_group *group = coord_group_open(self->request->state, self->request->key);
    rt_list_remove(&self->link);
    if (commit->act == BROKER_MIRROR_RECALLS) return last_offset_reply(self, group, topic);
    if (topic->presence == COORD_TOPIC_UNDECIDED || coord_group_is_of_deleted_namespace(group))
        return mirror_commit_reply(&self->write, &busy);
    if (topic->presence != COORD_TOPIC_EXISTS || commit->partition >= topic->partitions ||
        !group->groups->protocol.has_mirrors)
        return mirror_commit_reply(&self->write, NULL);
    struct coord_offset former, offset = {.topic = commit->topic,
                                          .partition = (int32_t)commit->partition,
                                          .topic_id = topic->id,
                                          .offset = commit->offset,
                                          .leader_epoch = -1};
    bool has_former = coord_group_offset(group, &offset, &former) &&
                      coord_topic_has_id(topic, &former.topic_id) && former.offset >= 0;
    if (has_former && former.offset != commit->shown) {
        self->verdict = BROKER_MIRROR_OUTDATED;
        coord_group_queue_for_mirroring(group, former.committed_ms);
        coord_mirroring_hurry(group->coordinator);
        return mirror_commit_reply(&self->write, NULL);
    }
    if (coord_group_born_ms(group) < commit->born_min_ms &&
        (has_former || commit->act != BROKER_MIRROR_REMOVES)) {
        self->verdict = BROKER_MIRROR_SEPARATE;
        return mirror_commit_reply(&self->write, NULL);
    }
    mirror_commit_apply(self, group, offset, has_former ? &former : NULL);
}

static void mirror_commit_serve(struct broker_remote_request *request) {
    static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED,
                                                    "The commit of a mirror is malformed"};
    struct coord_machine *coordinator = request->state;
    struct arrival *self = RT_NEW(struct arrival);
    self->request = request;
    self->write.done = mirror_commit_reply;
    self->verdict = BROKER_MIRROR_UNCHANGED;
    rt_list_push_back(&coordinator->arrivals, &self->link);
    if (!broker_mirror_commit_decode(request->bytes, &self->commit) ||
        (self->commit.shown != BROKER_MIRROR_SHOWN_RESTORED &&
         memchr(self->commit.topic.data, '/', self->commit.topic.size)))
        return mirror_commit_reply(&self->write, &malformed);
    struct coord_group *group = coord_group_open(coordinator, request->key);
    if (!group) return mirror_commit_reply(&self->write, NULL);  // no group can have this name
    if (self->commit.act == BROKER_MIRROR_READS) return last_offset_reply(self, group, NULL);
    self->key = (struct coord_topic_key){.name = self->commit.topic,
                                         .partitions_min = self->commit.partition + 1};
    // Sets an id that no topic has, so that the lookup bypasses a cache that may still have the
    // deleted topic.
    if (self->commit.act == BROKER_MIRROR_RECALLS) self->key.id.bytes[0] = 1;
    self->lookup =
        (struct coord_lookup){.space = rt_arena_optional_text(&self->arena, group->space),
                              .keys = &self->key,
                              .count = 1,
                              .arena = &self->arena,
                              .done = on_topic_found};
    coord_lookup_start(coordinator->groups, &self->lookup);
}

void coord_arrivals_handler_add(struct coord_groups *groups) {
    const struct broker_remote_handler handler = {
        .name = broker_mirror_traits(groups->protocol.family)->commit_handler,
        .machines = groups->machines,
        .run = mirror_commit_serve};
    broker_remote_handler_add(groups->service, &handler);
}

void coord_arrivals_abandon(struct coord_machine *coordinator) {
    rt_list_each_safe (node, &coordinator->arrivals) {
        struct arrival *self = rt_container_of(node, struct arrival, link);
        coord_lookup_abandon(&self->lookup);
        arrival_free(self);
    }
}
