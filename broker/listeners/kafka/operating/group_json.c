#include "broker/listeners/kafka/operating/group_json.h"

#include "broker/listeners/kafka/assigned/describe.h"
#include "broker/listeners/kafka/assigned/group_state.h"
#include "broker/listeners/kafka/groups/classic/kind.h"
#include "broker/listeners/kafka/groups/classic/record.h"
#include "broker/service/groups/coordinator.h"

enum { TEXT_BYTES_MAX = 1024 };

struct view {
    json_t *members, *offsets, *shared_topics;
    size_t room;
};

static json_t *text_json(struct rt_bytes text) {
    if (!text.size) return json_string("");
    return rt_json_text(
        RT_BYTES(text.data, text.size < TEXT_BYTES_MAX ? text.size : TEXT_BYTES_MAX));
}

static void json_item_append(struct view *view, json_t *list, json_t *item) {
    json_array_append_new(list, item);
    view->room--;
}

// Adds a member, and returns its assignment array, which is still empty.
static json_t *member_add(struct view *view, struct rt_bytes id, struct rt_bytes client,
                          struct rt_bytes host) {
    json_t *assignment = json_array();
    json_item_append(view, view->members,
                     json_pack("{s:o, s:o, s:o, s:o}", "memberId", text_json(id), "clientId",
                               text_json(client), "host", text_json(host), "assignment",
                               assignment));
    return assignment;
}

static void partitions_add(struct view *view, json_t *assignment, struct rt_bytes topic,
                           const int32_t *partitions, size_t count) {
    for (size_t i = 0; i < count && view->room; i++)
        json_item_append(
            view, assignment,
            json_pack("{s:o, s:i}", "topic", text_json(topic), "partition", partitions[i]));
}

static void classic_assignment_add(struct view *view, json_t *assignment, struct rt_bytes bytes) {
    struct kafka_classic_assignment has = kafka_classic_assignment_reader(bytes);
    while (view->room && kafka_classic_assignment_next(&has))
        partitions_add(view, assignment, has.topic, &has.partition, 1);
}

static void classic_members_add(struct view *view, const struct kafka_classic *classic,
                                struct rt_bytes protocol_type) {
    bool has_partitions = classic->state == KAFKA_CLASSIC_STABLE &&
                          rt_bytes_equal(protocol_type, RT_BYTES_LITERAL("consumer"));
    const struct kafka_classic_member *member = classic->members;
    for (; member && view->room; member = member->hh.next) {
        json_t *assignment = member_add(view, member->profile.id, member->profile.client_id,
                                        member->profile.client_host);
        if (has_partitions)
            classic_assignment_add(view, assignment, rt_buf_bytes(&member->assignment));
    }
}

static void roster_members_and_topics_add(struct view *view, const struct kafka_roster *roster) {
    struct rt_arena arena = {0};
    struct proto_kafka_consumer_group_describe_response_group group = {0};
    struct kafka_name_set topics = {0}, used = kafka_roster_used_topics(roster, &arena);
    kafka_roster_describe_members(roster, &group, &topics, &arena);
    for (size_t i = 0; i < group.members_count && view->room; i++) {
        const struct proto_kafka_consumer_group_describe_response_member *member =
            &group.members[i];
        json_t *assignment =
            member_add(view, member->member_id, member->client_id, member->client_host);
        for (size_t j = 0; j < member->assignment.topic_partitions_count; j++) {
            const struct proto_kafka_described_topic *topic =
                &member->assignment.topic_partitions[j];
            partitions_add(view, assignment, topic->topic_name, topic->partitions,
                           topic->partitions_count);
        }
    }
    for (size_t i = 0; i < used.items_count && view->room; i++)
        json_item_append(view, view->shared_topics, text_json(used.items[i]));
    rt_arena_fini(&arena);
}

static void offsets_add(struct view *view, const struct coord_group *group) {
    const struct coord_stored *stored = group->records[COORD_SECTION_OFFSETS];
    for (; stored && view->room; stored = stored->hh.next) {
        const struct coord_offset offset = coord_stored_offset(stored, COORD_SECTION_OFFSETS);
        json_item_append(view, view->offsets,
                         json_pack("{s:o, s:i, s:I, s:I}", "topic", text_json(offset.topic),
                                   "partition", offset.partition, "offset",
                                   (json_int_t)offset.offset, "commitTimestamp",
                                   (json_int_t)offset.committed_ms));
    }
}

json_t *kafka_group_json(struct coord_group *group, size_t *room) {
    struct view view = {json_array(), json_array(), json_array(), *room};
    const struct kafka_classic *classic = kafka_classic_of(group);
    struct coord_group_summary summary = {.state = "Empty"};
    if (group->kind) summary = group->kind->summarize(group);
    offsets_add(&view, group);
    if (classic)
        classic_members_add(&view, classic, summary.protocol_type);
    else if (group->kind)
        roster_members_and_topics_add(&view,
                                      &((const struct kafka_group_state *)group->state)->roster);
    *room = view.room;
    return json_pack("{s:o, s:s, s:s, s:o, s:o, s:o}", "name", text_json(group->name), "type",
                     group->kind ? group->kind->name : kafka_classic_kind.name, "state",
                     summary.state, "members", view.members, "offsets", view.offsets,
                     "sharedTopics", view.shared_topics);
}
