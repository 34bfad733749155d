// Shared subscriptions. A group is a Shared subscription on each data partition of its
// namespace, and a connected member is a consumer of it. The group ends, with its backlog, when no
// shard holds it any more.
//
// Loop: the shard's. No callback runs before the call that caused it has returned, nor after the
// shard has begun to close.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_GROUPS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_GROUPS_GROUPS_H

#include "broker/listeners/mqtt/core/message.h"
#include "runtime/list.h"

extern const struct mqtt_part_kind mqtt_part_groups;

struct mqtt_shard;
struct mqtt_group;  // a group as one shard sees it

// These two take and drop a reference to a group. Each subscription of a session has one, and so
// does a waiting SUBSCRIBE. They add no record, and may be called while one is applied. `filter` is
// a valid "$share/NAME/FILTER".
struct mqtt_group *mqtt_group_hold(struct mqtt_shard *shard, struct rt_bytes space,
                                   struct rt_bytes filter);
void mqtt_group_drop(struct mqtt_group *group);
struct rt_bytes mqtt_group_filter(const struct mqtt_group *group);  // with "$share/NAME/"

// SUBSCRIBING: hold the group, wait for it, add the session's record, drop the first hold.

struct mqtt_group_wait;
// If `code` is 0, the group gets each message that is published from now on. Otherwise it is the
// code for SUBACK.
typedef void mqtt_group_ready_fn(struct mqtt_group_wait *wait, uint8_t code);
struct mqtt_group_wait {  // private; zeroed or used before
    mqtt_group_ready_fn *done;
    struct rt_list link;
};
void mqtt_group_await(struct mqtt_group *group, struct mqtt_group_wait *wait,
                      mqtt_group_ready_fn *done);
void mqtt_group_wait_abandon(struct mqtt_group_wait *wait);  // harmless if it is not under way

// MEMBERS: one for each shared subscription of a connected session. It pulls messages as its window
// allows. Messages that it does not pull go to other members soon.

struct mqtt_member;
struct mqtt_loan;  // a message that a member has taken

// `window` is the connection's. `arrived` says that there may be messages, and is called again only
// after mqtt_member_next_message has returned NULL.
struct mqtt_member *mqtt_member_open(struct mqtt_group *group, uint32_t window,
                                     void (*arrived)(void *context), void *context);
// The member takes nothing more. Its loans stay valid, and each must still be ended.
void mqtt_member_close(struct mqtt_member *member);
// Returns NULL if there is no message. `message` is valid until the next call for the member or one
// of its loans. It matches the filter and has not expired.
struct mqtt_loan *mqtt_member_next_message(struct mqtt_member *member,
                                           struct mqtt_message *message);

// The next three end a loan. After this one no other member gets the message: it was acknowledged
// or refused, sent at QoS 0, or is too large for the device.
void mqtt_loan_acknowledge(struct mqtt_loan *loan);
// Gives the message to another member, because the connection has ended or the shard closes.
void mqtt_loan_return(struct mqtt_loan *loan);
// Declines a message that the member may not receive. The group gets it again after a pause.
void mqtt_loan_decline(struct mqtt_loan *loan);

#endif
