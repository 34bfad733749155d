#include "broker/listeners/kafka/assigned/group_state.h"

#include <assert.h>

#include "broker/listeners/kafka/assigned/config_values.h"
#include "broker/listeners/kafka/assigned/conversion.h"
#include "broker/listeners/kafka/assigned/plan.h"
#include "runtime/backoff.h"

enum {
    REVIEW_MS = 500,
    LOOKUP_MS = 1000,
    LOOKUP_MS_PER_TOPIC = 2,
    UNSETTLED_INTERVAL_MS = 500,  // of a member that waits for partitions
    // A pause after each assignment plan, which batches a large group's changes into the next one.
    PLAN_INTERVAL_NS_PER_ITEM = 10000,
    PLAN_INTERVAL_MAX_MS = 5000,
    // In a group larger than this, members match their patterns less often than they send
    // heartbeats.
    MATCHES_PER_INTERVAL = 16,
    WITHHELD_INTERVALS_MAX = 2,
    REMOVALS_MAX = 1000  // in one append
};

static uint64_t now_ns(const struct kafka_group_state *self) {
    return rt_loop_now(self->group->groups->loop);
}

static int64_t interval_ms(const struct kafka_group_state *self) {
    return kafka_group_setting(self->group, self->roster.is_shared ? KAFKA_SHARE_HEARTBEAT_MS
                                                                   : KAFKA_CONSUMER_HEARTBEAT_MS);
}

static rt_err records_append(struct kafka_group_state *self, const struct broker_record *records,
                             size_t count) {
    assert(!self->is_writing);
    rt_err err = coord_group_append(self->group, records, count, &self->write);
    self->is_writing = !err;
    return err;
}

// PATTERNS. Each member matches its own pattern, with its own permissions. A new topic is left out
// of plans until the other members have matched, too. Otherwise the first would get all its
// partitions.

static bool pattern_is_shared(const struct kafka_roster *roster,
                              const struct kafka_roster_member *member) {
    for (const struct kafka_roster_member *each = roster->members; each; each = each->hh.next) {
        if (each != member && rt_bytes_equal(each->state.pattern, member->state.pattern))
            return true;
    }
    return false;
}

// Keeps the member's newly matched topics out of plans for now. Once a plan exists, a topic that is
// still unknown cannot be in any member's target.
static void new_topics_withhold(struct kafka_group_state *self,
                                const struct kafka_roster_member *member) {
    const struct kafka_roster *roster = &self->roster;
    if (!roster->digest || !roster->unknown_topics || !pattern_is_shared(roster, member)) return;
    for (size_t i = member->state.named.items_count; i < member->topic_count; i++) {
        struct kafka_roster_topic *topic = member->topics[i];
        if (!topic->is_known && !topic->withheld_ns)
            topic->withheld_ns = self->withheld_ns = now_ns(self);
    }
}

static void withheld_topics_release(struct kafka_group_state *self) {
    uint64_t limit_ns = WITHHELD_INTERVALS_MAX * (uint64_t)interval_ms(self) * RT_NS_PER_MS;
    uint64_t matched_ns = UINT64_MAX;
    for (const struct kafka_roster_member *each = self->roster.members; each;
         each = each->hh.next) {
        if (each->state.pattern.size && each->state.epoch != KAFKA_EPOCH_AWAY &&
            each->matched_ns < matched_ns)
            matched_ns = each->matched_ns;
    }
    if (now_ns(self) > limit_ns && matched_ns < now_ns(self) - limit_ns)
        matched_ns = now_ns(self) - limit_ns;
    if (self->withheld_ns <= matched_ns) self->withheld_ns = 0;
    for (struct kafka_roster_topic *topic = self->roster.topics; topic; topic = topic->hh.next) {
        if (!topic->withheld_ns || topic->withheld_ns > matched_ns) continue;
        topic->withheld_ns = 0;
        self->roster.needs_plan = true;
    }
}

// HEARTBEATS

static void heartbeat_answer(struct kafka_group_state *self, struct kafka_beat_call *beat,
                             const struct kafka_roster_member *member) {
    beat->epoch = member->state.epoch;
    beat->interval_ms = (int32_t)interval_ms(self);
    if (!member->is_settled && beat->interval_ms > UNSETTLED_INTERVAL_MS)
        beat->interval_ms = UNSETTLED_INTERVAL_MS;
    if (beat->tells_assignment)
        beat->assignment = kafka_partition_set_without(
            member->state.assigned, (struct kafka_partition_set){0}, &beat->call->request->arena);
    if (beat->answer) beat->answer(beat, beat->call);
    kafka_group_call_end(beat->call);
}

// Ends a heartbeat whose records have been applied.
static void heartbeat_conclude(struct kafka_group_state *self, struct kafka_beat_call *beat) {
    struct kafka_roster_member *member = kafka_roster_member(&self->roster, beat->beat.member_id);
    if (member) member->heard_ns = now_ns(self);
    if (beat->beat.epoch < KAFKA_EPOCH_JOINS) {
        beat->epoch = beat->beat.epoch;
        return kafka_group_call_end(beat->call);
    }
    assert(member);
    if (beat->has_tried_pattern) {
        member->matched_ns = now_ns(self);
        new_topics_withhold(self, member);
    }
    if (!beat->awaits_plan) return heartbeat_answer(self, beat, member);
    if (beat->has_waited)
        return kafka_group_call_fail(beat->call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    beat->has_waited = true;
    rt_list_push_back(&self->beats_for_plan, &beat->link);
}

static bool pattern_is_due(const struct kafka_group_state *self, const struct kafka_beat_call *beat,
                           const struct kafka_roster_member *member) {
    if (!member->state.pattern.size || beat->beat.pattern.data) return false;
    if (beat->has_tried_pattern || beat->has_waited || beat->beat.epoch <= KAFKA_EPOCH_JOINS)
        return false;
    if (member->matched_ns < self->withheld_ns) return true;
    uint64_t interval_ns = (uint64_t)interval_ms(self) * RT_NS_PER_MS;
    uint64_t skipped = HASH_COUNT(self->roster.members) / MATCHES_PER_INTERVAL;
    return now_ns(self) >= member->matched_ns + skipped * interval_ns + interval_ns / 2;
}

// Estimates how much memory a heartbeat adds. A topic's name may take two bytes in the record, but
// far more in memory.
static size_t member_growth(const struct kafka_roster_member *member, const struct kafka_beat *beat,
                            size_t record_size) {
    size_t former_size = member ? member->value.size : 0,
           former_topics = member ? member->topic_count : 0;
    size_t topics = beat->named.items_count + beat->matched.items_count;
    if (record_size <= former_size) return 0;
    size_t new_topics = topics > former_topics ? topics - former_topics : 0;
    return 2 * (record_size - former_size) + new_topics * sizeof(struct kafka_roster_topic);
}

static void heartbeat_process(struct kafka_group_state *self, struct kafka_beat_call *beat) {
    struct kafka_group_call *call = beat->call;
    struct rt_arena *arena = &call->request->arena;
    struct kafka_roster_member *member = kafka_roster_member(&self->roster, beat->beat.member_id);
    if (beat->has_waited && !member)
        return kafka_group_call_fail(call, PROTO_KAFKA_UNKNOWN_MEMBER_ID);
    int16_t error = 0;
    if (beat->prepare) error = beat->prepare(beat, call);
    if (error) return kafka_group_call_fail(call, error);
    const struct kafka_beat_outcome outcome = kafka_beat_decide(&self->roster, &beat->beat, arena);
    if (outcome.error) return kafka_group_call_fail(call, outcome.error);
    if (member && pattern_is_due(self, beat, member)) {
        member->heard_ns = now_ns(self);
        beat->due_pattern = rt_arena_copy(arena, member->state.pattern);
        return kafka_group_call_end(call);
    }
    beat->awaits_plan = outcome.awaits_plan;
    beat->tells_assignment = outcome.tells_assignment;
    if (member) member->knows_assignment = outcome.knows_assignment;
    if (!outcome.record_count) return heartbeat_conclude(self, beat);
    size_t growth = member_growth(member, &beat->beat, outcome.records[0].value.size);
    bool may_be_refused = outcome.awaits_plan || beat->beat.protocol_count;
    if (may_be_refused && growth && !coord_group_has_memory(self->group, growth))
        return kafka_group_call_fail(call, PROTO_KAFKA_GROUP_MAX_SIZE_REACHED);
    rt_err err = records_append(self, outcome.records, outcome.record_count);
    if (err) return kafka_group_call_fail(call, kafka_append_error(err));
    self->writer = beat;
}

// TIME-OUTS. A new coordinator restarts each member's timeouts.

static bool member_is_late(struct kafka_roster_member *member, uint64_t now, int64_t session_ms) {
    if (!member->heard_ns) member->heard_ns = now;
    if (kafka_member_is_classic(&member->state)) session_ms = member->state.session_timeout_ms;
    if (now - member->heard_ns > (uint64_t)session_ms * RT_NS_PER_MS) return true;
    uint64_t rebalance_ns = (uint64_t)member->state.rebalance_timeout_ms * RT_NS_PER_MS;
    if (member->rejoin_since_ns && now - member->rejoin_since_ns > rebalance_ns) return true;
    if (!member->state.revoking.items_count) return false;
    if (!member->revoking_since_ns) member->revoking_since_ns = now;
    return now - member->revoking_since_ns > rebalance_ns;
}

static void late_members_remove(struct kafka_group_state *self) {
    int64_t session_ms = kafka_group_setting(
        self->group, self->roster.is_shared ? KAFKA_SHARE_SESSION_MS : KAFKA_CONSUMER_SESSION_MS);
    struct rt_arena arena = {0};
    struct broker_record records[REMOVALS_MAX];
    size_t count = 0;
    self->review_due_ns = now_ns(self) + REVIEW_MS * RT_NS_PER_MS;
    for (struct kafka_roster_member *member = self->roster.members; member && count < REMOVALS_MAX;
         member = member->hh.next) {
        if (member_is_late(member, now_ns(self), session_ms))
            records[count++] = kafka_roster_member_record(member->id, NULL, &arena);
    }
    if (count) (void)records_append(self, records, count);  // the next review tries again
    rt_arena_fini(&arena);
}

// TOPICS AND PLANS

static void on_topics_found(struct kafka_lookup *lookup) {
    struct kafka_group_state *self = rt_container_of(lookup, struct kafka_group_state, lookup);
    self->is_looking = self->has_lookup_failed = false;
    for (size_t i = 0; i < lookup->count; i++) {
        const struct kafka_topic *topic = &lookup->topics[i];
        struct rt_bytes name = lookup->keys[i].name;
        if (topic->presence == KAFKA_TOPIC_UNDECIDED)
            self->has_lookup_failed = true;
        else if (topic->presence == KAFKA_TOPIC_EXISTS)
            kafka_roster_set_topic_metadata(&self->roster, name, topic->id, topic->partitions);
        else
            kafka_roster_set_topic_metadata(&self->roster, name, (struct proto_kafka_uuid){{0}}, 0);
    }
    self->lookup_due_ns =
        now_ns(self) + (LOOKUP_MS + LOOKUP_MS_PER_TOPIC * lookup->count) * RT_NS_PER_MS;
    rt_arena_fini(&self->lookup_arena);
    rt_timer_after(&self->timer, 0);
}

static void topics_look_up_if_due(struct kafka_group_state *self) {
    const struct kafka_roster *roster = &self->roster;
    bool is_urgent = roster->unknown_topics && !self->has_lookup_failed;
    if (self->is_looking || (!is_urgent && now_ns(self) < self->lookup_due_ns)) return;
    struct rt_arena *arena = &self->lookup_arena;
    struct kafka_topic_key *keys = rt_arena_zero(arena, HASH_COUNT(roster->topics), sizeof(*keys));
    size_t count = 0;
    for (const struct kafka_roster_topic *topic = roster->topics; topic; topic = topic->hh.next) {
        if (topic->subscriber_count)
            keys[count++] = (struct kafka_topic_key){rt_arena_copy(arena, topic->name), topic->id,
                                                     topic->partitions};
    }
    self->is_looking = true;
    self->lookup = (struct kafka_lookup){.space = self->group->space,
                                         .keys = keys,
                                         .count = count,
                                         .is_fresh = !roster->digest,
                                         .sees_internal = !roster->is_shared,
                                         .arena = arena,
                                         .done = on_topics_found};
    kafka_lookup_start(kafka_server_of(self->group), &self->lookup);
}

// No plan is made while a topic is unknown: it would take that topic's partitions from their
// members.
static bool needs_assignment(const struct kafka_group_state *self) {
    return self->roster.needs_plan && !self->roster.unknown_topics;
}

static void assignment_recompute(struct kafka_group_state *self) {
    uint64_t pause_ns = kafka_plan_build(&self->roster) * (uint64_t)PLAN_INTERVAL_NS_PER_ITEM;
    if (pause_ns > PLAN_INTERVAL_MAX_MS * RT_NS_PER_MS)
        pause_ns = PLAN_INTERVAL_MAX_MS * RT_NS_PER_MS;
    struct rt_arena arena = {0};
    size_t count;
    const struct broker_record *records = kafka_plan_records(&self->roster, &count, &arena);
    if (count && records_append(self, records, count)) {
        self->roster.needs_plan = true;
        pause_ns += REVIEW_MS * RT_NS_PER_MS;
    }
    rt_arena_fini(&arena);
    self->plan_due_ns = now_ns(self) + pause_ns;
    rt_list_splice(&self->beats, &self->beats_for_plan);
}

// BACK TO THE CLASSIC PROTOCOL

struct downgrade {
    struct broker_machine_write write;
    struct coord_group *group;
};

// On success the group's state is already freed.
static void on_downgrade_written(struct broker_machine_write *write,
                                 const struct broker_refusal *refusal) {
    struct downgrade *downgrade = rt_container_of(write, struct downgrade, write);
    const struct coord_group *group = downgrade->group;
    rt_free(downgrade);
    if (!refusal || group->kind->type != KAFKA_GROUP_CONSUMER) return;
    struct kafka_group_state *self = group->state;
    self->is_converting = false;
    rt_timer_after(&self->timer, 0);
}

static void downgrade_if_due(struct kafka_group_state *self) {
    if (self->is_converting || !rt_list_is_empty(&self->beats) ||
        !rt_list_is_empty(&self->beats_for_plan) || now_ns(self) < self->downgrade_due_ns ||
        !kafka_downgrade_is_due(&self->roster))
        return;
    struct rt_buf value = {0};
    struct downgrade *downgrade = RT_NEW(struct downgrade);
    *downgrade = (struct downgrade){{.done = on_downgrade_written}, self->group};
    self->downgrade_due_ns = now_ns(self) + rt_backoff_max_ns(RT_RETRY_LONG, 1);
    self->is_converting =
        kafka_downgrade_encode(&self->roster, &value) &&
        !coord_group_convert(self->group, KAFKA_GROUP_CLASSIC,
                             &(struct broker_record){.value = rt_buf_bytes(&value)}, 1,
                             &downgrade->write);
    if (!self->is_converting) rt_free(downgrade);
    rt_buf_fini(&value);
}

// ADVANCING. One append is under way at a time, so each decision sees all earlier ones.

static void due_upkeep_perform(struct kafka_group_state *self) {
    if (now_ns(self) >= self->review_due_ns) {
        if (self->withheld_ns) withheld_topics_release(self);
        late_members_remove(self);
    }
    topics_look_up_if_due(self);
    if (!self->is_writing && needs_assignment(self) && now_ns(self) >= self->plan_due_ns)
        assignment_recompute(self);
    bool is_plan_next = needs_assignment(self) && self->plan_due_ns < self->review_due_ns;
    rt_timer_at(&self->timer, is_plan_next ? self->plan_due_ns : self->review_due_ns);
}

static void group_state_advance(struct kafka_group_state *self) {
    const struct kafka_roster *roster = &self->roster;
    while (!self->is_writing) {
        downgrade_if_due(self);
        if (self->is_converting) return;
        if (roster->members) due_upkeep_perform(self);
        bool is_stuck = roster->unknown_topics && self->has_lookup_failed;
        if (!roster->members || !roster->needs_plan || is_stuck)
            rt_list_splice(&self->beats, &self->beats_for_plan);
        if (self->is_writing || rt_list_is_empty(&self->beats)) return;
        heartbeat_process(
            self, rt_container_of(rt_list_pop_front(&self->beats), struct kafka_beat_call, link));
    }
}

static void on_records_written(struct broker_machine_write *write,
                               const struct broker_refusal *refusal) {
    struct kafka_group_state *self = rt_container_of(write, struct kafka_group_state, write);
    struct kafka_beat_call *beat = self->writer;
    self->is_writing = false;
    self->writer = NULL;
    if (self->remover) kafka_group_call_fail(self->remover, kafka_coordinator_error(refusal, NULL));
    self->remover = NULL;
    if (refusal) {
        self->roster.needs_plan = true;
        if (beat) kafka_group_call_fail(beat->call, kafka_coordinator_error(refusal, NULL));
        return rt_timer_after(&self->timer, REVIEW_MS * RT_NS_PER_MS);
    }
    if (beat) heartbeat_conclude(self, beat);
    group_state_advance(self);
}

static void on_upkeep_timer(struct rt_timer *timer) {
    group_state_advance(rt_container_of(timer, struct kafka_group_state, timer));
}

void kafka_group_state_queue_heartbeat(struct kafka_group_call *call,
                                       struct kafka_beat_call *beat) {
    struct kafka_group_state *self = call->group->state;
    if (self->change) return kafka_group_call_fail(call, PROTO_KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    beat->call = call;
    beat->beat.client_host = rt_bytes_of(call->client_host);
    rt_list_push_back(&self->beats, &beat->link);
    group_state_advance(self);
}

static void call_heartbeats_withdraw(struct rt_list *beats, const struct kafka_group_call *call) {
    rt_list_each_safe (node, beats) {
        if (rt_container_of(node, struct kafka_beat_call, link)->call == call) rt_list_remove(node);
    }
}

void kafka_group_state_withdraw(struct kafka_group_call *call) {
    struct kafka_group_state *self = call->group->state;
    call_heartbeats_withdraw(&self->beats, call);
    call_heartbeats_withdraw(&self->beats_for_plan, call);
}

void kafka_group_state_remove_members(struct kafka_group_call *call,
                                      const struct broker_record *records, size_t count) {
    struct kafka_group_state *self = call->group->state;
    rt_err err = records_append(self, records, count);
    if (err) return kafka_group_call_fail(call, kafka_append_error(err));
    self->remover = call;
}

// THE KIND

struct kafka_group_state *kafka_group_state_new(struct coord_group *group, bool is_shared) {
    struct kafka_group_state *self = RT_NEW(struct kafka_group_state);
    self->group = group;
    self->roster.is_shared = is_shared;
    self->write.done = on_records_written;
    rt_list_init(&self->beats);
    rt_list_init(&self->beats_for_plan);
    rt_timer_init(&self->timer, group->groups->loop, on_upkeep_timer, "kafka.assigned");
    return self;
}

rt_err kafka_group_state_apply(struct coord_group *group, const struct broker_record *record) {
    struct kafka_group_state *self = group->state;
    rt_err err = kafka_roster_apply(&self->roster, record);
    coord_group_set_memory(group, sizeof(*self) + kafka_roster_memory(&self->roster));
    return err;
}

void kafka_group_state_start(struct coord_group *group) {
    struct kafka_group_state *self = group->state;
    rt_timer_after(&self->timer, 0);
}

void kafka_group_state_close(struct coord_group *group) {
    struct kafka_group_state *self = group->state;
    assert(!self->is_writing);
    rt_timer_cancel(&self->timer);
    kafka_lookup_abandon(&self->lookup);
    rt_arena_fini(&self->lookup_arena);
    kafka_roster_fini(&self->roster);
    rt_free(self);
}

static const char *state_name(const struct kafka_roster *roster) {
    if (!roster->members) return "Empty";
    if (roster->is_shared) return "Stable";
    if (roster->needs_plan || !kafka_plan_is_stored(roster)) return "Assigning";
    return roster->settled_members < HASH_COUNT(roster->members) ? "Reconciling" : "Stable";
}

struct coord_group_summary kafka_group_state_summarize(const struct coord_group *group) {
    const struct kafka_roster *roster = &((const struct kafka_group_state *)group->state)->roster;
    return (struct coord_group_summary){.state = state_name(roster),
                                        .protocol_type =
                                            rt_bytes_of(roster->is_shared ? "share" : "consumer"),
                                        .has_members = roster->members != NULL};
}
