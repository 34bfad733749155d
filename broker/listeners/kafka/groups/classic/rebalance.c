#include "broker/listeners/kafka/groups/classic/rebalance.h"

#include <assert.h>

#include "proto/kafka/errors.h"

// The least time between checks. A check walks all members, so sessions that expire close together
// share one.
enum { EXPIRY_GAP_MS = 50 };

// SESSIONS AND HELD REQUESTS

static void timeout_check_schedule(struct kafka_classic *group, uint64_t time_ms) {
    if (time_ms && (!group->check_ms || time_ms < group->check_ms)) group->check_ms = time_ms;
}

static void session_renew(struct kafka_classic *group, struct kafka_classic_member *member,
                          uint64_t now_ms) {
    member->expires_ms = now_ms + member->profile.session_ms;
    timeout_check_schedule(group, member->expires_ms);
}

static void member_hold_request(struct kafka_classic *group, struct kafka_classic_member *member,
                                void *request) {
    assert(!member->is_held);
    member->is_held = true;
    member->request = request;
    group->held_count++;
}

// Answers the member's held request, if any: a SyncGroup in the state COMPLETING, else a JoinGroup.
static void member_answer_held_request(struct kafka_classic *group,
                                       struct kafka_classic_member *member, int16_t error,
                                       uint64_t now_ms) {
    void *request = member->request;
    if (!member->is_held) return;
    member->is_held = false;
    member->request = NULL;
    group->held_count--;
    session_renew(group, member, now_ms);
    if (!request) return;
    if (group->state == KAFKA_CLASSIC_COMPLETING)
        group->events->synced(group, request, error, error ? NULL : member);
    else
        group->events->joined(group, request, error, error ? NULL : member);
}

static void members_answer_held_requests(struct kafka_classic *group, int16_t error,
                                         uint64_t now_ms) {
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next)
        member_answer_held_request(group, member, error, now_ms);
    assert(!group->held_count);
}

void kafka_classic_withdraw_request(struct kafka_classic *group, struct rt_bytes id) {
    struct kafka_classic_member *member = kafka_classic_member(group, id);
    assert(member && member->request);
    member->request = NULL;
}

static int16_t member_identify(const struct kafka_classic *group, struct rt_bytes id,
                               struct rt_bytes instance_id, struct kafka_classic_member **member) {
    *member = instance_id.size ? kafka_classic_member_by_instance_id(group, instance_id)
                               : kafka_classic_member(group, id);
    if (!*member) return PROTO_KAFKA_UNKNOWN_MEMBER_ID;
    return rt_bytes_equal((*member)->profile.id, id) ? 0 : PROTO_KAFKA_FENCED_INSTANCE_ID;
}

// A valid request of a member is also its heartbeat.
static int16_t sender_check_and_renew_session(struct kafka_classic *group,
                                              const struct kafka_classic_sender *sender,
                                              uint64_t now_ms,
                                              struct kafka_classic_member **member) {
    assert(!group->is_storing);
    int16_t error = member_identify(group, sender->id, sender->instance_id, member);
    if (error) return error;
    if (sender->generation != group->generation) return PROTO_KAFKA_ILLEGAL_GENERATION;
    session_renew(group, *member, now_ms);
    return 0;
}

// REBALANCES

static void rebalance_deadline_start(struct kafka_classic *group, uint64_t now_ms) {
    uint32_t longest_ms = 1;
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next) {
        if (member->profile.rebalance_ms > longest_ms) longest_ms = member->profile.rebalance_ms;
    }
    group->deadline_ms = now_ms + longest_ms;
    timeout_check_schedule(group, group->deadline_ms);
}

static void rebalance_begin(struct kafka_classic *group, uint64_t now_ms) {
    if (group->state == KAFKA_CLASSIC_PREPARING) return;
    members_answer_held_requests(group, PROTO_KAFKA_REBALANCE_IN_PROGRESS, now_ms);
    group->state = KAFKA_CLASSIC_PREPARING;
    rebalance_deadline_start(group, now_ms);
}

static void member_remove(struct kafka_classic *group, struct kafka_classic_member *member,
                          uint64_t now_ms) {
    member_answer_held_request(group, member, PROTO_KAFKA_UNKNOWN_MEMBER_ID, now_ms);
    kafka_classic_member_free(group, member);
    rebalance_begin(group, now_ms);
}

void kafka_classic_on_stored(struct kafka_classic *group, int16_t error, uint64_t now_ms) {
    assert(group->is_storing);
    group->is_storing = false;
    members_answer_held_requests(group, error, now_ms);
    group->returned = NULL;
    if (!group->members) return;
    group->state = KAFKA_CLASSIC_STABLE;
    if (error) rebalance_begin(group, now_ms);
}

static void group_store(struct kafka_classic *group, uint64_t now_ms) {
    group->is_storing = true;
    int16_t error = group->events->store(group);
    if (error) kafka_classic_on_stored(group, error, now_ms);
}

static void generation_begin(struct kafka_classic *group, uint64_t now_ms) {
    group->generation = group->generation == INT32_MAX ? 1 : group->generation + 1;
    group->gathers_until_ms = group->deadline_ms = 0;
    kafka_classic_text_set(&group->protocol, group->members ? kafka_classic_elect_protocol(group)
                                                            : RT_BYTES_LITERAL(""));
    if (!group->members) {
        group->state = KAFKA_CLASSIC_EMPTY;
        return group_store(group, now_ms);
    }
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next) {
        if (!group->leader || !group->leader->is_held) group->leader = member;
        member->owes_sync = true;
        kafka_classic_assign(group, member, RT_BYTES_LITERAL(""));
    }
    members_answer_held_requests(group, 0, now_ms);
    group->state = KAFKA_CLASSIC_COMPLETING;
    rebalance_deadline_start(group, now_ms);
}

static void join_phase_end_if_complete(struct kafka_classic *group, uint64_t now_ms) {
    if (group->state != KAFKA_CLASSIC_PREPARING) return;
    bool have_all_joined = group->held_count == HASH_COUNT(group->members) && !group->invitations;
    if (!group->members || (have_all_joined && !group->gathers_until_ms))
        generation_begin(group, now_ms);
}

// TIME

// A static member never counts as late for the join; it stays until its session ends.
static bool member_is_late_for_rebalance(const struct kafka_classic_member *member,
                                         bool is_joining) {
    return is_joining ? !member->is_held && !member->profile.instance_id.size : member->owes_sync;
}

static void on_rebalance_deadline(struct kafka_classic *group, uint64_t now_ms) {
    struct kafka_classic_member *member, *next;
    bool is_joining = group->state == KAFKA_CLASSIC_PREPARING;
    group->deadline_ms = 0;
    HASH_ITER (hh, group->members, member, next) {
        if (member_is_late_for_rebalance(member, is_joining)) member_remove(group, member, now_ms);
    }
    if (!is_joining) return;
    if (group->held_count) return generation_begin(group, now_ms);
    rebalance_deadline_start(group, now_ms);
}

static void sessions_expire(struct kafka_classic *group, uint64_t now_ms) {
    struct kafka_classic_member *member, *next_member;
    struct kafka_classic_invitation *invitation, *next;
    HASH_ITER (hh, group->members, member, next_member) {
        if (member->is_held) continue;
        if (member->expires_ms > now_ms)
            timeout_check_schedule(group, member->expires_ms);
        else
            member_remove(group, member, now_ms);
    }
    HASH_ITER (hh, group->invitations, invitation, next) {
        if (invitation->expires_ms > now_ms)
            timeout_check_schedule(group, invitation->expires_ms);
        else
            (void)kafka_classic_pending_member_remove(
                group, RT_BYTES(invitation->id, invitation->hh.keylen));
    }
}

void kafka_classic_advance(struct kafka_classic *group, uint64_t now_ms) {
    assert(!group->is_storing);
    if (group->check_ms && group->check_ms <= now_ms) {
        group->check_ms = 0;
        sessions_expire(group, now_ms);
        if (group->gathers_until_ms <= now_ms) group->gathers_until_ms = 0;
        if (group->deadline_ms && group->deadline_ms <= now_ms)
            on_rebalance_deadline(group, now_ms);
        timeout_check_schedule(group, group->gathers_until_ms);
        timeout_check_schedule(group, group->deadline_ms);
        if (group->check_ms && group->check_ms < now_ms + EXPIRY_GAP_MS)
            group->check_ms = now_ms + EXPIRY_GAP_MS;
    }
    join_phase_end_if_complete(group, now_ms);
}

void kafka_classic_resume(struct kafka_classic *group, uint64_t now_ms) {
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next)
        session_renew(group, member, now_ms);
    if (group->leader &&
        rt_bytes_equal(rt_buf_bytes(&group->leader->assignment), KAFKA_CLASSIC_CONVERTED))
        rebalance_begin(group, now_ms);
}

// JOINING

static bool protocols_equal(const struct kafka_classic_profile *a,
                            const struct kafka_classic_profile *b) {
    if (a->protocol_count != b->protocol_count) return false;
    for (size_t i = 0; i < a->protocol_count; i++) {
        if (!rt_bytes_equal(a->protocols[i].name, b->protocols[i].name) ||
            !rt_bytes_equal(a->protocols[i].metadata, b->protocols[i].metadata))
            return false;
    }
    return true;
}

static void member_await_generation(struct kafka_classic *group,
                                    struct kafka_classic_member *member, void *request,
                                    uint64_t now_ms) {
    if (group->initial_delay_ms &&
        (group->state == KAFKA_CLASSIC_EMPTY || group->gathers_until_ms)) {
        group->gathers_until_ms = now_ms + group->initial_delay_ms;
        timeout_check_schedule(group, group->gathers_until_ms);
    }
    rebalance_begin(group, now_ms);
    member_hold_request(group, member, request);
    join_phase_end_if_complete(group, now_ms);
}

// Handles a static member that has restarted. In a stable group it keeps its assignment. Its new id
// is stored first, or a later coordinator would fence it.
static void static_member_rejoin(struct kafka_classic *group,
                                 const struct kafka_classic_profile *profile, void *request,
                                 uint64_t now_ms) {
    struct kafka_classic_member *former =
        kafka_classic_member_by_instance_id(group, profile->instance_id);
    member_answer_held_request(group, former, PROTO_KAFKA_FENCED_INSTANCE_ID, now_ms);
    if (group->leader) kafka_classic_text_set(&group->former_leader, group->leader->profile.id);
    struct kafka_classic_member *member = kafka_classic_member_put(group, profile, former);
    if (group->state != KAFKA_CLASSIC_STABLE ||
        !rt_bytes_equal(kafka_classic_elect_protocol(group), rt_buf_bytes(&group->protocol)))
        return member_await_generation(group, member, request, now_ms);
    member_hold_request(group, member, request);
    group->returned = member;
    group_store(group, now_ms);
}

static bool join_fits_group_size(const struct kafka_classic_join *join,
                                 const struct kafka_classic_profile *profile,
                                 const struct kafka_classic_member *former) {
    return join->may_grow || (former && kafka_classic_profile_bytes(profile) <=
                                            kafka_classic_profile_bytes(&former->profile));
}

static int16_t new_member_join(struct kafka_classic *group, const struct kafka_classic_join *join,
                               void *request, uint64_t now_ms) {
    struct kafka_classic_profile profile = join->profile;
    const struct kafka_classic_member *former =
        kafka_classic_member_by_instance_id(group, profile.instance_id);
    if (!profile.id.size) profile.id = join->new_id;
    if (!join_fits_group_size(join, &profile, former)) return PROTO_KAFKA_GROUP_MAX_SIZE_REACHED;
    if (!join->profile.id.size && !profile.instance_id.size && join->takes_invitation) {
        kafka_classic_pending_member_add(group, profile.id, now_ms + profile.session_ms);
        timeout_check_schedule(group, now_ms + profile.session_ms);
        return PROTO_KAFKA_MEMBER_ID_REQUIRED;
    }
    kafka_classic_text_set(&group->protocol_type, join->protocol_type);
    if (former)
        static_member_rejoin(group, &profile, request, now_ms);
    else
        member_await_generation(group, kafka_classic_member_put(group, &profile, NULL), request,
                                now_ms);
    return 0;
}

// A member that has lost its response gets it again. The leader of a stable group joins to ask for
// a rebalance, as when a topic has grown.
static int16_t member_rejoin(struct kafka_classic *group, const struct kafka_classic_join *join,
                             void *request, uint64_t now_ms) {
    struct kafka_classic_profile profile = join->profile;
    struct kafka_classic_member *member;
    int16_t error = member_identify(group, profile.id, profile.instance_id, &member);
    if (error) return error;
    bool may_repeat = group->state == KAFKA_CLASSIC_COMPLETING ||
                      (group->state == KAFKA_CLASSIC_STABLE && member != group->leader);
    if (may_repeat && protocols_equal(&profile, &member->profile)) {
        session_renew(group, member, now_ms);
        group->events->joined(group, request, 0, member);
        return 0;
    }
    profile.instance_id = member->profile.instance_id;
    if (!join_fits_group_size(join, &profile, member)) return PROTO_KAFKA_GROUP_MAX_SIZE_REACHED;
    member_answer_held_request(group, member, PROTO_KAFKA_REBALANCE_IN_PROGRESS, now_ms);
    member_await_generation(group, kafka_classic_member_put(group, &profile, member), request,
                            now_ms);
    return 0;
}

int16_t kafka_classic_join(struct kafka_classic *group, const struct kafka_classic_join *join,
                           void *request, uint64_t now_ms) {
    const struct kafka_classic_profile *profile = &join->profile;
    assert(!group->is_storing && request && profile->protocol_count <= KAFKA_CLASSIC_PROTOCOLS_MAX);
    bool is_same_type =
        !group->members || rt_bytes_equal(join->protocol_type, rt_buf_bytes(&group->protocol_type));
    if (!join->protocol_type.size || !is_same_type ||
        !kafka_classic_accepts_protocols(group, profile))
        return PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (profile->id.size && !kafka_classic_pending_member_remove(group, profile->id))
        return member_rejoin(group, join, request, now_ms);
    int16_t error = new_member_join(group, join, request, now_ms);
    if (error) join_phase_end_if_complete(group, now_ms);  // its invitation may have been the last
    return error;
}

// THE OTHER REQUESTS

static bool text_is_set_and_differs(struct rt_bytes given, const struct rt_buf *text) {
    return given.size && !rt_bytes_equal(given, rt_buf_bytes(text));
}

int16_t kafka_classic_sync(struct kafka_classic *group, const struct kafka_classic_sync *sync,
                           void *request, uint64_t now_ms) {
    struct kafka_classic_member *member;
    int16_t error = sender_check_and_renew_session(group, &sync->sender, now_ms, &member);
    if (error) return error;
    if (text_is_set_and_differs(sync->protocol_type, &group->protocol_type) ||
        text_is_set_and_differs(sync->protocol, &group->protocol))
        return PROTO_KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (group->state == KAFKA_CLASSIC_PREPARING) return PROTO_KAFKA_REBALANCE_IN_PROGRESS;
    member->owes_sync = false;
    if (group->state == KAFKA_CLASSIC_STABLE) {
        group->events->synced(group, request, 0, member);
        return 0;
    }
    member_answer_held_request(group, member, PROTO_KAFKA_REBALANCE_IN_PROGRESS, now_ms);
    member_hold_request(group, member, request);
    if (member != group->leader) return 0;
    for (size_t i = 0; i < sync->share_count; i++) {
        struct kafka_classic_member *owner = kafka_classic_member(group, sync->shares[i].member_id);
        if (owner) kafka_classic_assign(group, owner, sync->shares[i].assignment);
    }
    group_store(group, now_ms);
    return 0;
}

int16_t kafka_classic_heartbeat(struct kafka_classic *group,
                                const struct kafka_classic_sender *sender, uint64_t now_ms) {
    struct kafka_classic_member *member;
    int16_t error = sender_check_and_renew_session(group, sender, now_ms, &member);
    if (error) return error;
    return group->state == KAFKA_CLASSIC_PREPARING ? PROTO_KAFKA_REBALANCE_IN_PROGRESS : 0;
}

int16_t kafka_classic_check_commit(struct kafka_classic *group,
                                   const struct kafka_classic_sender *sender, bool is_transactional,
                                   uint64_t now_ms) {
    struct kafka_classic_member *member;
    bool is_anonymous = !sender->id.size && !sender->instance_id.size;
    if (sender->generation < 0 && (!group->members || (is_transactional && is_anonymous))) return 0;
    int16_t error = sender_check_and_renew_session(group, sender, now_ms, &member);
    if (error || is_transactional) return error;
    return group->state == KAFKA_CLASSIC_COMPLETING ? PROTO_KAFKA_REBALANCE_IN_PROGRESS : 0;
}

int16_t kafka_classic_leave(struct kafka_classic *group, const struct kafka_classic_sender *sender,
                            uint64_t now_ms) {
    struct kafka_classic_member *member;
    assert(!group->is_storing);
    if (kafka_classic_pending_member_remove(group, sender->id)) return 0;
    int16_t error = member_identify(group, sender->id, sender->instance_id, &member);
    if (!member || (error && sender->id.size)) return error;
    member_remove(group, member, now_ms);
    return 0;
}
