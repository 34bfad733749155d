// A connection as a member of shared groups. Their messages bypass the inbox and the log: the group
// keeps a message until its PUBACK, and gives it to another member if the connection ends first.
#include "broker/listeners/mqtt/groups/groups.h"
#include "broker/listeners/mqtt/shard/internal.h"

enum {
    FIRST_ID = MQTT_INBOX_ID_MAX + 1,  // the highest bit
    EPOCH_SHIFT = 40,                  // in a tag
    MEMBERSHIP_BYTES = 512,            // with its member
    LOAN_BYTES = 128,                  // with its places among the flights
    TAKES_MAX = 1024                   // in one call
};

struct membership {
    struct rt_list link, ready_link;
    struct mqtt_attachment *conn;
    const struct mqtt_subscription *subscription;
    struct mqtt_member *member;
};

struct flight {
    struct mqtt_loan *loan;  // NULL: the place is free
    uint64_t tag;
    uint16_t packet_id;
};

struct mqtt_sharing {
    struct rt_list memberships;
    struct rt_list ready;    // memberships that may have a message; they take turns
    struct flight *flights;  // by the low bits of the packet id; at most half full
    uint32_t capacity;
    uint16_t last_id;
};

// MEMBERSHIPS

static void on_messages_arrived(void *context) {
    struct membership *membership = context;
    if (!rt_list_is_linked(&membership->ready_link))
        rt_list_push_back(&membership->conn->sharing->ready, &membership->ready_link);
    mqtt_attachment_wake(membership->conn);
}

void mqtt_sharing_join(struct mqtt_attachment *conn, const struct mqtt_subscription *subscription) {
    if (!conn->sharing) {
        conn->sharing = RT_NEW(struct mqtt_sharing);
        rt_list_init(&conn->sharing->memberships);
        rt_list_init(&conn->sharing->ready);
        // Starts at a random id: the device may still acknowledge ids of its last connection, which
        // must not recur soon.
        conn->sharing->last_id = (uint16_t)rt_random_u64(rt_loop_random(conn->engine->shard->loop));
    }
    struct membership *membership = RT_NEW(struct membership);
    conn->served->attachment_bytes += MEMBERSHIP_BYTES;
    membership->conn = conn;
    membership->subscription = subscription;
    membership->member =
        mqtt_member_open(subscription->group, conn->window, on_messages_arrived, membership);
    rt_list_push_back(&conn->sharing->memberships, &membership->link);
    rt_list_push_back(&conn->sharing->ready, &membership->ready_link);
}

static void membership_free(struct membership *membership) {
    membership->conn->served->attachment_bytes -= MEMBERSHIP_BYTES;
    mqtt_member_close(membership->member);
    rt_list_remove(&membership->link);
    rt_list_remove(&membership->ready_link);
    rt_free(membership);
}

void mqtt_sharing_leave(struct mqtt_attachment *conn,
                        const struct mqtt_subscription *subscription) {
    rt_list_each_safe (node, &conn->sharing->memberships) {
        struct membership *membership = rt_container_of(node, struct membership, link);
        if (membership->subscription == subscription) membership_free(membership);
    }
}

void mqtt_sharing_close(struct mqtt_attachment *conn) {
    struct mqtt_sharing *sharing = conn->sharing;
    if (!sharing) return;
    rt_list_each_safe (node, &sharing->memberships) {
        membership_free(rt_container_of(node, struct membership, link));
    }
    for (uint32_t i = 0; i < sharing->capacity; i++) {
        if (sharing->flights[i].loan) mqtt_loan_return(sharing->flights[i].loan);
    }
    rt_free(sharing->flights);
    rt_free(sharing);
    conn->sharing = NULL;
    conn->served->attachment_bytes -= (size_t)conn->loans * LOAN_BYTES;
    conn->loans = 0;
}

// MESSAGES IN FLIGHT

static struct flight *flight_at(const struct mqtt_sharing *sharing, uint16_t packet_id) {
    return &sharing->flights[packet_id & (sharing->capacity - 1)];
}

static void flights_grow(struct mqtt_sharing *sharing) {
    struct flight *former = sharing->flights;
    uint32_t count = sharing->capacity;
    sharing->capacity = count ? 2 * count : 2;
    sharing->flights = rt_alloc_zero(sharing->capacity, sizeof(*former));
    for (uint32_t i = 0; i < count; i++) {
        if (former[i].loan) *flight_at(sharing, former[i].packet_id) = former[i];
    }
    rt_free(former);
}

static void flight_add(struct mqtt_attachment *conn, struct mqtt_loan *loan,
                       struct mqtt_delivery *delivery) {
    struct mqtt_sharing *sharing = conn->sharing;
    conn->served->attachment_bytes += LOAN_BYTES;
    mqtt_attachment_await(conn);
    if (++conn->loans > sharing->capacity / 2) flights_grow(sharing);
    do {
        delivery->packet_id = ++sharing->last_id | FIRST_ID;
    } while (flight_at(sharing, delivery->packet_id)->loan);
    delivery->tag = (conn->engine->shard->epoch << EPOCH_SHIFT) + ++conn->engine->loan_count;
    *flight_at(sharing, delivery->packet_id) =
        (struct flight){.loan = loan, .tag = delivery->tag, .packet_id = delivery->packet_id};
}

static void loan_send(const struct membership *membership, struct mqtt_loan *loan,
                      const struct mqtt_message *message) {
    const struct mqtt_subscription *subscription = membership->subscription;
    struct mqtt_delivery delivery = {
        .message = message,
        .qos = message->qos && subscription->options & PROTO_MQTT_OPTION_QOS,
        .retain = message->retain && subscription->options & PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED,
        .identifiers = &subscription->identifier,
        .identifier_count = subscription->identifier != 0};
    if (delivery.qos) flight_add(membership->conn, loan, &delivery);
    mqtt_attachment_deliver(membership->conn, 0, &delivery);
    if (!delivery.qos) mqtt_loan_acknowledge(loan);
}

// The inbox's items get their slots in the window first, since they cannot go to another device.
static bool has_capacity(struct mqtt_attachment *conn) {
    return conn->session->inbox.count + conn->loans < mqtt_attachment_window(conn) &&
           mqtt_attachment_can_receive(conn);
}

void mqtt_sharing_send(struct mqtt_attachment *conn) {
    if (!conn->sharing || !mqtt_attachment_may_send(conn)) return;
    struct rt_list *ready = &conn->sharing->ready;
    for (unsigned takes = 0; takes < TAKES_MAX; takes++) {
        if (rt_list_is_empty(ready) || conn->awaits_rules || !has_capacity(conn)) return;
        struct membership *membership =
            rt_container_of(rt_list_pop_front(ready), struct membership, ready_link);
        struct mqtt_message message;
        struct mqtt_loan *loan = mqtt_member_next_message(membership->member, &message);
        if (!loan) continue;
        rt_list_push_back(ready, &membership->ready_link);
        if (mqtt_session_may_receive(conn->session, &message) && !conn->awaits_rules)
            loan_send(membership, loan, &message);
        else
            mqtt_loan_decline(loan);
    }
    mqtt_attachment_wake(conn);
}

void mqtt_sharing_acknowledge(struct mqtt_attachment *conn, const struct mqtt_request *request) {
    bool is_discard = request->type == MQTT_REQUEST_DISCARD;
    if (!conn->loans || (!is_discard && request->type != MQTT_REQUEST_ACKNOWLEDGE)) return;
    struct flight *flight = flight_at(conn->sharing, request->packet_id);
    if (!flight->loan || flight->tag != request->tag) return;
    if (is_discard) mqtt_session_count_drop(conn->session, MQTT_DROP_TOO_LARGE);
    mqtt_loan_acknowledge(flight->loan);
    flight->loan = NULL;
    conn->loans--;
    conn->awaited_s = mqtt_attachment_now_s(conn);
    conn->served->attachment_bytes -= LOAN_BYTES;
}
