// What one session has: roles, will, subscriptions with their scans, inbox and received ids.
#include <assert.h>

#include "broker/listeners/mqtt/sessions/internal.h"
#include "runtime/resident_size.h"

enum { RECEIVED_CAPACITY_MIN = 2 };

// MEMORY

size_t mqtt_session_bytes(size_t client_size) {
    enum { TABLE_BYTES = 4 * sizeof(void *), DROPPED_BYTES = 32 };  // tables may be half empty
    return rt_resident_size(sizeof(struct mqtt_session) + client_size) + TABLE_BYTES +
           DROPPED_BYTES;
}

static size_t roles_bytes(const struct mqtt_session_roles *roles) {
    return roles ? rt_resident_size(sizeof(*roles) + roles->role_size + roles->list_size) : 0;
}

static size_t will_bytes(const struct mqtt_will *will) {
    return will ? rt_resident_size(sizeof(*will) + will->size) : 0;
}

static size_t scan_bytes(const struct mqtt_scan *scan) {
    return scan ? rt_resident_size(sizeof(*scan) + scan->cursor_size) : 0;
}

static size_t received_bytes(const struct mqtt_received_ids *received) {
    if (!received) return 0;
    return rt_resident_size(sizeof(*received) + received->capacity * sizeof(*received->ids));
}

// THE CONNECTION

void mqtt_session_set_connected(struct mqtt_session *session, bool is_connected) {
    session->space->counts.connected -= session->is_connected;
    session->space->counts.connected += is_connected;
    session->is_connected = is_connected;
}

void mqtt_session_set_roles(struct mqtt_session *session, struct rt_bytes role,
                            struct rt_bytes list) {
    session->space->memory_bytes -= roles_bytes(session->roles);
    rt_free(session->roles);
    session->roles = NULL;
    if (!role.size && !list.size) return;
    session->roles = rt_alloc(sizeof(*session->roles) + role.size + list.size);
    session->roles->role_size = (uint32_t)role.size;
    session->roles->list_size = (uint32_t)list.size;
    struct rt_writer w = rt_writer_over(session->roles->text, role.size + list.size);
    rt_write_bytes(&w, role);
    rt_write_bytes(&w, list);
    session->space->memory_bytes += roles_bytes(session->roles);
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
    session->space->memory_bytes -= will_bytes(session->will);
    rt_free(session->will);
    session->will = NULL;
    if (!message.size) return;
    session->will = rt_alloc(sizeof(*session->will) + message.size);
    session->will->delay_s = delay_s;
    session->will->size = (uint32_t)message.size;
    memcpy(session->will->message, message.data, message.size);
    session->space->memory_bytes += will_bytes(session->will);
}

struct mqtt_message mqtt_will_message(const struct mqtt_will *will) {
    return mqtt_message_decode_valid(RT_BYTES(will->message, will->size));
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
    // Searches the filter's list and the session's list in parallel: the subscription is in both,
    // and either may be long.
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

void mqtt_subscription_put_first(struct mqtt_subscription *subscription) {
    subscription->link = &subscription->session->subscriptions;
    subscription->next = *subscription->link;
    if (subscription->next) subscription->next->link = &subscription->next;
    *subscription->link = subscription;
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
    subscription->is_of_sys = mqtt_filter_is_of_sys(filter);
    mqtt_subscription_put_first(subscription);
    session->subscription_count++;
    session->filter_bytes += subscription->filter_size;
    session->space->counts.subscriptions++;
    session->space->memory_bytes += rt_resident_size(sizeof(*subscription));
    return subscription;
}

void mqtt_subscription_remove(struct mqtt_sessions *sessions,
                              struct mqtt_subscription *subscription) {
    struct mqtt_session *session = subscription->session;
    mqtt_subscription_set_scan(subscription, RT_BYTES(NULL, 0));
    *subscription->link = subscription->next;
    if (subscription->next) subscription->next->link = subscription->link;
    session->subscription_count--;
    session->filter_bytes -= subscription->filter_size;
    session->space->counts.subscriptions--;
    session->space->memory_bytes -= rt_resident_size(sizeof(*subscription));
    mqtt_filters_remove(trie_of(session, subscription->group), &subscription->member);
    if (subscription->group) sessions->host->drop_group(subscription->group);
    rt_free(subscription);
}

// If `next` is NULL, the scan becomes the last one.
static void scan_insert(struct mqtt_session *session, struct mqtt_scan *scan,
                        struct mqtt_scan *next) {
    struct mqtt_scan *follower = next ? next : session->scans;
    scan->next = next;
    scan->previous = follower ? follower->previous : scan;
    if (follower) follower->previous = scan;
    if (next == session->scans)
        session->scans = scan;
    else
        scan->previous->next = scan;
    session->space->memory_bytes += scan_bytes(scan);
}

static void scan_free(struct mqtt_session *session, struct mqtt_scan *scan) {
    (scan->next ? scan->next : session->scans)->previous = scan->previous;
    if (scan == session->scans)
        session->scans = scan->next;
    else
        scan->previous->next = scan->next;
    session->space->memory_bytes -= scan_bytes(scan);
    rt_free(scan);
}

void mqtt_subscription_set_scan(struct mqtt_subscription *subscription, struct rt_bytes cursor) {
    struct mqtt_scan *next = subscription->scan ? subscription->scan->next : NULL;
    if (subscription->scan) scan_free(subscription->session, subscription->scan);
    subscription->scan = NULL;
    if (!cursor.size) return;
    struct mqtt_scan *scan = subscription->scan = rt_alloc(sizeof(*scan) + cursor.size);
    scan->subscription = subscription;
    scan->cursor_size = cursor.size;
    memcpy(scan->cursor, cursor.data, cursor.size);
    scan_insert(subscription->session, scan, next);
}

// THE INBOX

struct mqtt_inbox_item *mqtt_session_push_item(struct mqtt_sessions *sessions,
                                               struct mqtt_session *session,
                                               struct mqtt_payload *payload,
                                               struct mqtt_identifiers identifiers) {
    struct mqtt_space *space = session->space;
    size_t bytes_before = mqtt_inbox_memory_bytes(&session->inbox);
    sessions->filled_inboxes += !session->inbox.count;
    space->filled_inboxes += !session->inbox.count;
    space->counts.items++;
    sessions->item_count++;
    struct mqtt_inbox_item *item =
        mqtt_inbox_push(&session->inbox, mqtt_payload_hold(payload), identifiers);
    space->inbox_bytes += mqtt_inbox_memory_bytes(&session->inbox) - bytes_before;
    if (!payload->items++) {
        space->inbox_bytes += MQTT_PAYLOAD_BYTES;
        space->stored_bytes += payload->size;
    }
    return item;
}

void mqtt_session_remove_item(struct mqtt_sessions *sessions, struct mqtt_session *session,
                              uint32_t index) {
    struct mqtt_space *space = session->space;
    size_t bytes_before = mqtt_inbox_memory_bytes(&session->inbox);
    struct mqtt_payload *payload = mqtt_inbox_remove(&session->inbox, index);
    space->inbox_bytes -= bytes_before - mqtt_inbox_memory_bytes(&session->inbox);
    if (!--payload->items) {
        space->inbox_bytes -= MQTT_PAYLOAD_BYTES;
        space->stored_bytes -= payload->size;
    }
    sessions->host->drop_payload(sessions->shard, payload);
    sessions->filled_inboxes -= !session->inbox.count;
    space->filled_inboxes -= !session->inbox.count;
    space->counts.items--;
    sessions->item_count--;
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

void mqtt_session_add_id(struct mqtt_session *session, uint16_t id) {
    struct mqtt_received_ids *received = session->received;
    uint32_t count = received ? received->count : 0;
    if (!received || count == received->capacity) {
        uint32_t capacity = count ? 2 * count : RECEIVED_CAPACITY_MIN;
        session->space->memory_bytes -= received_bytes(received);
        received = rt_realloc(received, sizeof(*received) + capacity * sizeof(id));
        received->count = count;
        received->capacity = capacity;
        session->received = received;
        session->space->memory_bytes += received_bytes(received);
    }
    uint32_t index = id_index(received, id);
    memmove(received->ids + index + 1, received->ids + index, (count - index) * sizeof(id));
    received->ids[index] = id;
    received->count++;
}

void mqtt_session_remove_id(struct mqtt_session *session, uint16_t packet_id) {
    assert(mqtt_session_has_received(session, packet_id));
    struct mqtt_received_ids *received = session->received;
    uint32_t index = id_index(received, packet_id), count = --received->count;
    memmove(received->ids + index, received->ids + index + 1, (count - index) * sizeof(packet_id));
    if (count) return;
    session->space->memory_bytes -= received_bytes(received);
    rt_free(received);
    session->received = NULL;
}

void mqtt_session_free(struct mqtt_sessions *sessions, struct mqtt_session *session) {
    assert(!session->attachment);
    mqtt_session_set_connected(session, false);
    while (session->subscriptions) mqtt_subscription_remove(sessions, session->subscriptions);
    while (session->inbox.count) mqtt_session_remove_item(sessions, session, 0);
    mqtt_session_set_will(session, RT_BYTES(NULL, 0), 0);
    session->space->memory_bytes -= mqtt_session_bytes(session->client_size) +
                                    roles_bytes(session->roles) + received_bytes(session->received);
    rt_free(session->received);
    rt_free(session->roles);
    rt_free(session->dropped);
    if (session->access_cache) session->space->memory_bytes -= sizeof(*session->access_cache);
    rt_free(session->access_cache);
    rt_free(session);
}
