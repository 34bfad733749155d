#include "broker/listeners/kafka/assigned/reconcile.h"

#include "broker/listeners/kafka/assigned/plan.h"

// CHECKS

// A member whose last answer was lost still has its previous epoch.
static bool epoch_is_accepted(const struct kafka_roster *roster,
                              const struct kafka_member_state *state,
                              const struct kafka_beat *beat) {
    if (beat->epoch <= KAFKA_EPOCH_JOINS || beat->epoch == state->epoch) return true;
    if (state->epoch == KAFKA_EPOCH_AWAY || beat->epoch != state->previous_epoch) return false;
    size_t held = kafka_partition_set_count_common(beat->owned, state->assigned) +
                  kafka_partition_set_count_common(beat->owned, state->revoking);
    return roster->is_shared || (beat->owned.items && held == beat->owned.items_count);
}

// `instance` is the member that has the heartbeat's instance id.
static int16_t heartbeat_check(const struct kafka_roster *roster, const struct kafka_beat *beat,
                               const struct kafka_roster_member *member,
                               const struct kafka_roster_member *instance) {
    bool joins = beat->epoch == KAFKA_EPOCH_JOINS;
    if (instance && instance != member) {
        if (!joins || member) return PROTO_KAFKA_FENCED_INSTANCE_ID;
        return kafka_member_is_replaceable(&instance->state) ? 0
                                                             : PROTO_KAFKA_UNRELEASED_INSTANCE_ID;
    }
    if (joins) return 0;
    if (!member || (beat->instance_id.size && !instance) ||
        kafka_member_is_classic(&member->state) != (beat->protocol_count > 0))
        return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    return epoch_is_accepted(roster, &member->state, beat) ? 0 : PROTO_KAFKA_FENCED_MEMBER_EPOCH;
}

// THE NEXT STATE

static void member_state_apply_heartbeat(struct kafka_member_state *state,
                                         const struct kafka_beat *beat) {
    if (beat->epoch == KAFKA_EPOCH_JOINS)
        *state =
            (struct kafka_member_state){.assigned = state->assigned, .matched = state->matched};
    state->client_id = beat->client_id;
    state->client_host = beat->client_host;
    state->session_timeout_ms = beat->session_timeout_ms;
    state->protocols = beat->protocols;
    state->protocols_count = beat->protocol_count;
    if (beat->instance_id.data) state->instance_id = beat->instance_id;
    if (beat->rack_id.data) state->rack_id = beat->rack_id;
    if (beat->assignor.data) state->assignor = beat->assignor;
    if (beat->pattern.data) state->pattern = beat->pattern;
    if (beat->rebalance_timeout_ms >= 0) state->rebalance_timeout_ms = beat->rebalance_timeout_ms;
    if (beat->named.items) state->named = beat->named;
    if (beat->matched.items) state->matched = beat->matched;
    if (!state->pattern.size) state->matched = (struct kafka_name_set){0};
}

static bool member_may_own_any_of(const struct kafka_beat *beat, struct kafka_partition_set set) {
    return set.items_count &&
           (!beat->owned.items || kafka_partition_set_count_common(set, beat->owned));
}

// Whether all fields are set, as a client sends them after an error or a lost answer.
static bool may_have_missed_answer(const struct kafka_roster *roster,
                                   const struct kafka_beat *beat) {
    if (roster->is_shared) return beat->named.items != NULL;
    return beat->owned.items && (beat->named.items || beat->pattern.data);
}

// An answer may be lost without a sign: after a time-out librdkafka repeats its heartbeat as it
// was. So only a report shows that a member has its assignment. In a share group the epoch does.
static bool member_knows_assignment(const struct kafka_roster *roster,
                                    const struct kafka_roster_member *member,
                                    const struct kafka_beat *beat,
                                    struct kafka_partition_set assigned) {
    if (!member || !kafka_partition_set_equals(assigned, member->state.assigned)) return false;
    if (roster->is_shared) return true;
    return beat->owned.items ? kafka_partition_set_equals(beat->owned, assigned)
                             : member->knows_assignment;
}

// A client reports the last assignment that it has applied completely. If that lacks an assigned
// partition, the client may be taking partitions now, and will report again when it has them. It
// never reports those of a topic that was deleted or that it no longer subscribes to.
static bool report_is_outdated(const struct kafka_roster_member *member,
                               const struct kafka_beat *beat, struct rt_arena *arena) {
    if (!beat->owned.items || beat->epoch == KAFKA_EPOCH_JOINS || beat->protocol_count)
        return false;
    const struct kafka_partition_set missing =
        kafka_partition_set_without(member->state.assigned, beat->owned, arena);
    for (size_t i = 0; missing.items_count && i < member->topic_count; i++) {
        const struct kafka_roster_topic *topic = member->topics[i];
        for (uint32_t index = 0; index < topic->partitions; index++) {
            const struct kafka_partition_id id = {topic->id, (int32_t)index};
            if (kafka_partition_set_has(missing, &id)) return true;
        }
    }
    return false;
}

// Returns the member's target without the partitions that other members still own.
static struct kafka_partition_set target_without_others_owned(
    const struct kafka_roster *roster, const struct kafka_roster_member *member,
    struct rt_arena *arena) {
    struct kafka_partition_set set = kafka_partition_set_new(member->target.items_count, arena);
    for (size_t i = 0; i < member->target.items_count; i++) {
        const struct kafka_partition_id *id = &member->target.items[i];
        if (!kafka_roster_is_owned(roster, id) ||
            kafka_partition_set_has(member->state.assigned, id) ||
            kafka_partition_set_has(member->state.revoking, id))
            set.items[set.items_count++] = *id;
    }
    return set;
}

// A member keeps its epoch while it gives partitions up, so that it can commit their offsets.
static void state_reconcile(const struct kafka_roster *roster,
                            const struct kafka_roster_member *member, const struct kafka_beat *beat,
                            struct kafka_member_state *state, struct rt_arena *arena) {
    if (member_may_own_any_of(beat, state->revoking)) return;
    // A report by itself follows the revocation. One among all fields may only repeat an older one.
    if (state->revoking.items_count && may_have_missed_answer(roster, beat) &&
        report_is_outdated(member, beat, arena))
        return;
    struct kafka_partition_set surplus =
        kafka_partition_set_without(state->assigned, member->target, arena);
    if (!roster->is_shared && member_may_own_any_of(beat, surplus)) {
        state->assigned = kafka_partition_set_without(state->assigned, surplus, arena);
        state->revoking = surplus;
        return;
    }
    // The revocation begins with a later heartbeat. If it began now, the new assignment might equal
    // the reported one, and the client would see nothing to confirm.
    if (!roster->is_shared && surplus.items_count && !state->revoking.items_count &&
        report_is_outdated(member, beat, arena))
        return;
    if (surplus.items_count || state->revoking.items_count || state->epoch == KAFKA_EPOCH_JOINS)
        state->commit_epoch_min = roster->epoch.number;
    if (state->epoch != roster->epoch.number) state->previous_epoch = beat->epoch;
    state->epoch = roster->epoch.number;
    state->revoking = (struct kafka_partition_set){0};
    state->assigned = target_without_others_owned(roster, member, arena);
}

// DECISIONS

bool kafka_member_can_reconcile(const struct kafka_roster *roster,
                                const struct kafka_roster_member *member, struct rt_arena *arena) {
    if (member->is_settled || !member->target.items || !kafka_plan_is_stored(roster)) return false;
    return member->state.epoch != roster->epoch.number || member->state.revoking.items_count ||
           target_without_others_owned(roster, member, arena).items_count ==
               member->target.items_count;
}

static struct kafka_beat_outcome member_leave_decide(const struct kafka_roster_member *member,
                                                     const struct kafka_beat *beat,
                                                     struct rt_arena *arena) {
    struct kafka_member_state state = member->state;
    state.epoch = KAFKA_EPOCH_AWAY;
    state.revoking = (struct kafka_partition_set){0};
    bool stays = beat->epoch == KAFKA_EPOCH_AWAY;
    return (struct kafka_beat_outcome){
        .records = {kafka_roster_member_record(member->id, stays ? &state : NULL, arena)},
        .record_count = 1};
}

struct kafka_beat_outcome kafka_beat_decide(const struct kafka_roster *roster,
                                            const struct kafka_beat *beat, struct rt_arena *arena) {
    const struct kafka_roster_member *member = kafka_roster_member(roster, beat->member_id),
                                     *instance = kafka_roster_member_by_instance_id(
                                         roster, beat->instance_id);
    struct kafka_beat_outcome outcome = {.error = heartbeat_check(roster, beat, member, instance)};
    if (outcome.error) return outcome;
    if (member && beat->epoch < KAFKA_EPOCH_JOINS) return member_leave_decide(member, beat, arena);

    const struct kafka_roster_member *former = member ? member : instance;
    struct kafka_member_state state = former ? former->state : (struct kafka_member_state){0};
    member_state_apply_heartbeat(&state, beat);
    bool is_alike = member && kafka_member_has_same_subscription(&state, &member->state);
    bool has_plan = is_alike && member->target.items && kafka_plan_is_stored(roster);
    if (has_plan) state_reconcile(roster, member, beat, &state, arena);
    // A client reports revoked partitions only once, so such a heartbeat waits for the plan.
    bool reports = state.revoking.items_count && beat->owned.items;
    outcome.awaits_plan = !has_plan && (!is_alike || reports || state.epoch == KAFKA_EPOCH_JOINS);
    outcome.knows_assignment = member_knows_assignment(roster, member, beat, state.assigned);
    outcome.tells_assignment = !member || !outcome.knows_assignment ||
                               may_have_missed_answer(roster, beat) ||
                               beat->epoch != member->state.epoch;

    struct broker_record record = kafka_roster_member_record(beat->member_id, &state, arena);
    if (!member || !rt_bytes_equal(record.value, member->value))
        outcome.records[outcome.record_count++] = record;
    if (instance && !member)
        outcome.records[outcome.record_count++] =
            kafka_roster_member_record(instance->id, NULL, arena);
    return outcome;
}
