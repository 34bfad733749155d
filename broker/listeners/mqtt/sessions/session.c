// What one session has: roles, will, subscriptions with their scans, inbox and received ids.
#include <assert.h>

#include "broker/listeners/mqtt/sessions/internal.h"

enum { RECEIVED_CAPACITY_MIN = 8 };

void mqtt_session_set_connected(struct mqtt_session *session, bool is_connected) {
    session->space->counts.connected -= session->is_connected;
    session->space->counts.connected += is_connected;
    session->is_connected = is_connected;
}

void mqtt_session_set_roles(struct mqtt_session *session, struct rt_bytes role,
                            struct rt_bytes list) {
    rt_free(session->roles);
    session->roles = NULL;
    if (!role.size && !list.size) return;
    session->roles = rt_alloc(sizeof(*session->roles) + role.size + list.size);
    session->roles->role_size = (uint32_t)role.size;
    session->roles->list_size = (uint32_t)list.size;
    struct rt_writer w = rt_writer_over(session->roles->text, role.size + list.size);
    rt_write_bytes(&w, role);
    rt_write_bytes(&w, list);
}

struct mqtt_actor mqtt_session_actor(const struct mqtt_session *session) {
    const struct mqtt_session_roles *roles = session->roles;
    struct mqtt_actor actor = {.client = mqtt_session_client(session)};
    if (!roles) return actor;
    actor.role = RT_BYTES(roles->text, roles->role_size);
    actor.role_list = RT_BYTES(roles->text + roles->role_size, roles->list_size);
    return actor;
}

void mqtt_session_set_will(struct mqtt_session *session, struct rt_bytes message,
                           uint32_t delay_s) {
    if (session->will) session->space->memory_bytes -= session->will->size;
    session->space->memory_bytes += message.size;
    rt_free(session->will);
    session->will = NULL;
    if (!message.size) return;
    session->will = rt_alloc(sizeof(*session->will) + message.size);
    session->will->delay_s = delay_s;
    session->will->size = (uint32_t)message.size;
    memcpy(session->will->message, message.data, message.size);
}

struct mqtt_message mqtt_will_message(const struct mqtt_will *will) {
    struct rt_reader r = rt_reader_over(RT_BYTES(will->message, will->size));
    struct mqtt_message message;
    mqtt_message_read(&r, &message);
    assert(rt_reader_done(&r));
    return message;
}

// SUBSCRIPTIONS

static struct mqtt_filters *trie_of(const struct mqtt_session *session, bool is_shared) {
    return is_shared ? &session->space->shared : &session->space->filters;
}

struct mqtt_subscription *mqtt_session_find_subscription(const struct mqtt_session *session,
                                                         struct rt_bytes filter) {
    if (!session->subscriptions) return NULL;
    const struct mqtt_filter *found =
        mqtt_filters_find(trie_of(session, mqtt_filter_is_shared(filter)), filter);
    // The subscription is in the list of its filter and in that of its session. Either may be long,
    // so both are searched side by side.
    struct mqtt_filter_member *member = found ? mqtt_filter_members(found) : NULL;
    for (struct mqtt_subscription *own = session->subscriptions; own && member; own = own->next) {
        struct mqtt_subscription *other = rt_container_of(member, struct mqtt_subscription, member);
        if (own->member.filter == found) return own;
        if (other->session == session) return other;
        member = member->next;
    }
    return NULL;
}

struct rt_bytes mqtt_subscription_filter(const struct mqtt_subscription *subscription,
                                         struct rt_buf *text) {
    rt_buf_clear(text);
    mqtt_filter_append_text(subscription->member.filter, text);
    return rt_buf_bytes(text);
}

struct mqtt_subscription *mqtt_subscription_add(struct mqtt_sessions *sessions,
                                                struct mqtt_session *session,
                                                struct rt_bytes filter) {
    struct mqtt_subscription *subscription = RT_NEW(struct mqtt_subscription);
    subscription->session = session;
    subscription->filter_size = (uint16_t)filter.size;
    if (mqtt_filter_is_shared(filter))
        subscription->group =
            sessions->host->hold_group(sessions->shard, session->space->name, filter);
    mqtt_filters_add(trie_of(session, subscription->group), filter, &subscription->member);
    subscription->next = session->subscriptions;
    session->subscriptions = subscription;
    session->subscription_count++;
    session->filter_bytes += subscription->filter_size;
    session->space->counts.subscriptions++;
    session->space->memory_bytes += sizeof(*subscription);
    return subscription;
}

void mqtt_subscription_remove(struct mqtt_sessions *sessions,
                              struct mqtt_subscription *subscription) {
    struct mqtt_session *session = subscription->session;
    if (subscription->has_scan) mqtt_subscription_set_scan(subscription, RT_BYTES(NULL, 0));
    struct mqtt_subscription **link = &session->subscriptions;
    while (*link != subscription) link = &(*link)->next;
    *link = subscription->next;
    session->subscription_count--;
    session->filter_bytes -= subscription->filter_size;
    session->space->counts.subscriptions--;
    session->space->memory_bytes -= sizeof(*subscription);
    mqtt_filters_remove(trie_of(session, subscription->group), &subscription->member);
    if (subscription->group) sessions->host->drop_group(subscription->group);
    rt_free(subscription);
}

void mqtt_subscription_set_scan(struct mqtt_subscription *subscription, struct rt_bytes cursor) {
    struct mqtt_scan **link = &subscription->session->scans;
    while (*link && (*link)->subscription != subscription) link = &(*link)->next;
    struct mqtt_scan *former = *link;
    if (former) *link = former->next;
    rt_free(former);
    subscription->has_scan = cursor.size != 0;
    if (!cursor.size) return;
    struct mqtt_scan *scan = rt_alloc(sizeof(*scan) + cursor.size);
    scan->next = *link;
    scan->subscription = subscription;
    scan->cursor_size = cursor.size;
    memcpy(scan->cursor, cursor.data, cursor.size);
    *link = scan;
}

// THE INBOX

struct mqtt_inbox_item *mqtt_session_push_item(struct mqtt_sessions *sessions,
                                               struct mqtt_session *session,
                                               struct mqtt_payload *payload,
                                               struct mqtt_identifiers identifiers) {
    if (!session->inbox.count) sessions->filled_inboxes++;
    sessions->item_count++;
    session->space->counts.items++;
    return mqtt_inbox_push(&session->inbox, mqtt_payload_hold(payload), identifiers);
}

void mqtt_session_remove_item(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              uint32_t index) {
    sessions->host->drop_payload(sessions->shard, mqtt_inbox_remove(&session->inbox, index));
    if (!session->inbox.count) sessions->filled_inboxes--;
    sessions->item_count--;
    session->space->counts.items--;
}

// RECEIVED IDS

// The index of the first id that is not lower.
static uint32_t id_index(const struct mqtt_received_ids *received, uint16_t packet_id) {
    uint32_t low = 0, high = received->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (received->ids[middle] < packet_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool mqtt_session_has_received(const struct mqtt_session *session, uint16_t packet_id) {
    if (!session->received) return false;
    uint32_t index = id_index(session->received, packet_id);
    return index < session->received->count && session->received->ids[index] == packet_id;
}

void mqtt_session_add_id(struct mqtt_session *session, uint16_t packet_id) {
    struct mqtt_received_ids *received = session->received;
    uint32_t count = received ? received->count : 0;
    if (!received || count == received->capacity) {
        uint32_t capacity = count ? 2 * count : RECEIVED_CAPACITY_MIN;
        received = rt_realloc(received, sizeof(*received) + capacity * sizeof(packet_id));
        received->count = count;
        received->capacity = capacity;
        session->received = received;
    }
    uint32_t index = id_index(received, packet_id);
    memmove(received->ids + index + 1, received->ids + index, (count - index) * sizeof(packet_id));
    received->ids[index] = packet_id;
    received->count++;
}

void mqtt_session_remove_id(struct mqtt_session *session, uint16_t packet_id) {
    assert(mqtt_session_has_received(session, packet_id));
    struct mqtt_received_ids *received = session->received;
    uint32_t index = id_index(received, packet_id), count = --received->count;
    memmove(received->ids + index, received->ids + index + 1, (count - index) * sizeof(packet_id));
    if (count) return;
    rt_free(received);
    session->received = NULL;
}

void mqtt_session_free(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    assert(!session->attachment);
    mqtt_session_set_connected(session, false);
    while (session->scans)
        mqtt_subscription_set_scan(session->scans->subscription, RT_BYTES(NULL, 0));
    while (session->subscriptions) mqtt_subscription_remove(sessions, session->subscriptions);
    while (session->inbox.count) mqtt_session_remove_item(sessions, session, 0);
    mqtt_session_set_will(session, RT_BYTES(NULL, 0), 0);
    session->space->memory_bytes -= sizeof(*session) + session->client_size;
    rt_free(session->received);
    rt_free(session->roles);
    rt_free(session->dropped);
    rt_free(session);
}
