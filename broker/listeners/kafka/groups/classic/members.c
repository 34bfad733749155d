#include "broker/listeners/kafka/groups/classic/members.h"

#include <assert.h>

// PROTOCOLS

struct kafka_classic_support {
    size_t members, votes;
    UT_hash_handle hh;
    uint8_t name[];
};

static struct kafka_classic_support *protocol_support_find(const struct kafka_classic *group,
                                                           struct rt_bytes name) {
    struct kafka_classic_support *support = NULL;
    HASH_FIND(hh, group->supports, name.size ? name.data : (const uint8_t *)"", name.size, support);
    return support;
}

static void protocol_support_add(struct kafka_classic *group, struct rt_bytes name) {
    struct kafka_classic_support *support = protocol_support_find(group, name);
    if (!support) {
        support = rt_alloc_zero(1, sizeof(*support) + name.size);
        memcpy(support->name, name.data, name.size);
        HASH_ADD_KEYPTR(hh, group->supports, support->name, name.size, support);
    }
    support->members++;
}

static void protocol_support_remove(struct kafka_classic *group, struct rt_bytes name) {
    struct kafka_classic_support *support = protocol_support_find(group, name);
    assert(support && group->supports);
    if (--support->members) return;
    HASH_DEL(group->supports, support);
    rt_free(support);
}

const struct kafka_member_protocol *kafka_classic_protocol_find(
    const struct kafka_classic_profile *profile, struct rt_bytes name) {
    for (size_t i = 0; i < profile->protocol_count; i++) {
        if (rt_bytes_equal(profile->protocols[i].name, name)) return &profile->protocols[i];
    }
    return NULL;
}

// A member that lists a protocol twice counts only once for it.
static void protocol_supports_update(struct kafka_classic *group,
                                     const struct kafka_classic_profile *profile,
                                     void (*change)(struct kafka_classic *group,
                                                    struct rt_bytes name)) {
    for (size_t i = 0; i < profile->protocol_count; i++) {
        const struct kafka_member_protocol *protocol = &profile->protocols[i];
        if (kafka_classic_protocol_find(profile, protocol->name) == protocol)
            change(group, protocol->name);
    }
}

static struct kafka_classic_support *first_shared_protocol(
    const struct kafka_classic *group, const struct kafka_classic_profile *profile) {
    for (size_t i = 0; i < profile->protocol_count; i++) {
        struct kafka_classic_support *support =
            protocol_support_find(group, profile->protocols[i].name);
        if (support && support->members == HASH_COUNT(group->members)) return support;
    }
    return NULL;
}

bool kafka_classic_accepts_protocols(const struct kafka_classic *group,
                                     const struct kafka_classic_profile *profile) {
    return group->members ? first_shared_protocol(group, profile) != NULL
                          : profile->protocol_count > 0;
}

struct rt_bytes kafka_classic_elect_protocol(struct kafka_classic *group) {
    const struct kafka_classic_support *winner = NULL;
    for (struct kafka_classic_support *each = group->supports; each; each = each->hh.next)
        each->votes = 0;
    for (struct kafka_classic_member *member = group->members; member; member = member->hh.next) {
        struct kafka_classic_support *choice = first_shared_protocol(group, &member->profile);
        assert(choice);
        choice->votes++;
        // On a tie the current protocol wins, so that the order of members causes no rebalance.
        bool is_current = rt_bytes_equal(RT_BYTES(choice->name, choice->hh.keylen),
                                         rt_buf_bytes(&group->protocol));
        if (!winner || choice->votes + is_current > winner->votes) winner = choice;
    }
    assert(winner);
    return RT_BYTES(winner->name, winner->hh.keylen);
}

struct rt_bytes kafka_classic_member_metadata(const struct kafka_classic *group,
                                              const struct kafka_classic_member *member) {
    const struct kafka_member_protocol *protocol =
        kafka_classic_protocol_find(&member->profile, rt_buf_bytes(&group->protocol));
    return protocol ? protocol->metadata : RT_BYTES_LITERAL("");
}

// MEMBERS. The protocols and texts of a member follow its struct in one allocation.

size_t kafka_classic_profile_bytes(const struct kafka_classic_profile *profile) {
    size_t size = sizeof(struct kafka_classic_member) + profile->id.size +
                  profile->instance_id.size + profile->client_id.size + profile->client_host.size;
    for (size_t i = 0; i < profile->protocol_count; i++)
        size += sizeof(profile->protocols[i]) + profile->protocols[i].name.size +
                profile->protocols[i].metadata.size;
    return size;
}

static struct rt_bytes bytes_copy(uint8_t **at, struct rt_bytes bytes) {
    if (bytes.size) memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return RT_BYTES(*at - bytes.size, bytes.size);
}

static struct kafka_classic_member *member_new(const struct kafka_classic_profile *profile) {
    struct kafka_classic_member *member = rt_alloc_zero(1, kafka_classic_profile_bytes(profile));
    struct kafka_member_protocol *protocols = (void *)(member + 1);
    uint8_t *at = (uint8_t *)(protocols + profile->protocol_count);
    member->profile = *profile;
    member->profile.id = bytes_copy(&at, profile->id);
    member->profile.instance_id = bytes_copy(&at, profile->instance_id);
    member->profile.client_id = bytes_copy(&at, profile->client_id);
    member->profile.client_host = bytes_copy(&at, profile->client_host);
    member->profile.protocols = protocols;
    for (size_t i = 0; i < profile->protocol_count; i++) {
        protocols[i].name = bytes_copy(&at, profile->protocols[i].name);
        protocols[i].metadata = bytes_copy(&at, profile->protocols[i].metadata);
    }
    return member;
}

struct kafka_classic_member *kafka_classic_member(const struct kafka_classic *group,
                                                  struct rt_bytes id) {
    struct kafka_classic_member *member = NULL;
    if (id.size) HASH_FIND(hh, group->members, id.data, id.size, member);
    return member;
}

struct kafka_classic_member *kafka_classic_member_by_instance_id(const struct kafka_classic *group,
                                                                 struct rt_bytes instance_id) {
    struct kafka_classic_member *member = NULL;
    if (instance_id.size)
        HASH_FIND(by_instance, group->instances, instance_id.data, instance_id.size, member);
    return member;
}

void kafka_classic_text_set(struct rt_buf *text, struct rt_bytes value) {
    rt_buf_fini(text);
    *text = (struct rt_buf){0};
    if (value.size) rt_buf_append(text, value);
}

void kafka_classic_assign(struct kafka_classic *group, struct kafka_classic_member *member,
                          struct rt_bytes assignment) {
    group->bytes = group->bytes - member->assignment.size + assignment.size;
    kafka_classic_text_set(&member->assignment, assignment);
}

struct kafka_classic_member *kafka_classic_member_put(struct kafka_classic *group,
                                                      const struct kafka_classic_profile *profile,
                                                      struct kafka_classic_member *former) {
    struct kafka_classic_member *member = member_new(profile);
    const struct rt_bytes id = member->profile.id, instance_id = member->profile.instance_id;
    if (former) {
        kafka_classic_assign(group, member, rt_buf_bytes(&former->assignment));
        if (group->leader == former) group->leader = member;
        kafka_classic_member_free(group, former);
    }
    assert(id.size && !kafka_classic_member(group, id));
    assert(!kafka_classic_member_by_instance_id(group, instance_id));
    HASH_ADD_KEYPTR(hh, group->members, id.data, id.size, member);
    if (instance_id.size)
        HASH_ADD_KEYPTR(by_instance, group->instances, instance_id.data, instance_id.size, member);
    protocol_supports_update(group, &member->profile, protocol_support_add);
    group->bytes += kafka_classic_profile_bytes(&member->profile);
    group->changes++;
    return member;
}

void kafka_classic_member_free(struct kafka_classic *group, struct kafka_classic_member *member) {
    protocol_supports_update(group, &member->profile, protocol_support_remove);
    group->bytes -= kafka_classic_profile_bytes(&member->profile) + member->assignment.size;
    group->changes++;
    if (group->leader == member) group->leader = NULL;
    if (member->profile.instance_id.size) HASH_DELETE(by_instance, group->instances, member);
    HASH_DEL(group->members, member);
    rt_buf_fini(&member->assignment);
    rt_free(member);
}

// INVITATIONS

void kafka_classic_pending_member_add(struct kafka_classic *group, struct rt_bytes id,
                                      uint64_t expires_ms) {
    struct kafka_classic_invitation *invitation = rt_alloc_zero(1, sizeof(*invitation) + id.size);
    memcpy(invitation->id, id.data, id.size);
    invitation->expires_ms = expires_ms;
    HASH_ADD_KEYPTR(hh, group->invitations, invitation->id, id.size, invitation);
    group->bytes += sizeof(*invitation) + id.size;
}

bool kafka_classic_pending_member_remove(struct kafka_classic *group, struct rt_bytes id) {
    struct kafka_classic_invitation *invitation = NULL;
    if (id.size) HASH_FIND(hh, group->invitations, id.data, id.size, invitation);
    if (!invitation) return false;
    group->bytes -= sizeof(*invitation) + id.size;
    HASH_DEL(group->invitations, invitation);
    rt_free(invitation);
    return true;
}

void kafka_classic_clear(struct kafka_classic *group) {
    struct kafka_classic_member *member, *next_member;
    struct kafka_classic_invitation *invitation, *next;
    HASH_ITER (hh, group->members, member, next_member) {
        kafka_classic_member_free(group, member);
    }
    HASH_ITER (hh, group->invitations, invitation, next) {
        (void)kafka_classic_pending_member_remove(group,
                                                  RT_BYTES(invitation->id, invitation->hh.keylen));
    }
    assert(!group->bytes && !group->supports);
    rt_buf_fini(&group->protocol_type);
    rt_buf_fini(&group->protocol);
    rt_buf_fini(&group->former_leader);
    *group = (struct kafka_classic){.events = group->events,
                                    .initial_delay_ms = group->initial_delay_ms,
                                    .changes = group->changes};
}
