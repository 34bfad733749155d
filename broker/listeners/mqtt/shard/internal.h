// Shared by the files of this folder. Each file calls only the files that are listed before it.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SHARD_INTERNAL_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SHARD_INTERNAL_H

#include "broker/config/config.h"
#include "broker/listeners/mqtt/core/memory.h"
#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/link/shard_end.h"
#include "broker/listeners/mqtt/publishing/publishing.h"
#include "broker/listeners/mqtt/rules/watch.h"
#include "broker/listeners/mqtt/sessions/records.h"
#include "broker/listeners/mqtt/shard/inspection.h"
#include "broker/service/manage/table_edits.h"
#include "broker/service/regions.h"
#include "broker/service/tenants/connections.h"
#include "broker/types/unreplicated_state.h"
#include "runtime/log.h"

enum { MQTT_LOGGED_CLIENT_MAX = 200 };

// The state of the part MQTT_PART_SESSIONS: the stored sessions, and everything that serves them.
// An overflow is a session whose inbox was found full, with its number of messages at that time.
struct mqtt_overflow {
    uint32_t slot, hash, count;  // count 0: unused
};

struct mqtt_engine {
    struct mqtt_sessions sessions;
    struct mqtt_shard *shard;
    const struct mqtt_server *server;
    const struct mqtt_settings *settings;
    struct mqtt_shard_end *links;  // NULL until the replay has ended
    struct mqtt_peer_events link_events;
    struct mqtt_routing *routing;
    struct mqtt_stamp loaded;  // the end of the log before this life of the shard

    struct rt_list storing;  // attachments that wait for the log

    uint64_t last_key;    // of a message that is not in the log
    uint64_t loan_count;  // makes the tags of shared subscriptions

    uint64_t reviewed_generation;  // of the tables, when the owners of sessions were last reviewed

    uint64_t wall_turn_ns, wall_ms;
    uint64_t timer_turn_ns, postponed_until_ns;
    uint32_t timers_in_turn;
    uint32_t image_slot, image_end;       // of the running pass
    struct mqtt_session_counts reported;  // to the gauges
    struct rt_buf text;                   // for a filter, within one function
    struct rt_log_limit log_limit;
    struct mqtt_overflow overflows[MQTT_OVERFLOWS_MAX];  // the latest, for operators
    unsigned next_overflow;

    struct rt_list standby_states;  // of migration.c
    struct broker_gap_source gaps;
};

// What the devices of a namespace have done since the shard came to this broker.
struct mqtt_traffic {
    uint64_t received, received_bytes, sent, sent_bytes;  // messages, and their payloads
    uint64_t dropped;                                     // for full queues
};

struct mqtt_served_space {
    struct mqtt_engine *engine;
    struct mqtt_space *space;
    struct mqtt_publisher *publisher;
    struct mqtt_feed *feed;
    struct mqtt_rules_watch watch;
    struct broker_tables_watch tables;
    bool allows_all;
    struct broker_region_watch regions;
    struct rt_list attachments;
    // Attachments that wait for rules, for capacity in the publisher, for memory, or for the end of
    // a broadcast.
    struct rt_list waiting;
    struct rt_list ready;  // attachments that `run` advances, or `turn` if the tenant has to wait
    struct rt_flush run;
    struct rt_account_wait turn;

    struct mqtt_usage sessions, inboxes;  // state
    size_t attachment_bytes;              // a part of `sessions`
    bool inboxes_are_full;                // beyond their reserve and the tenant's share
    // In flight: held requests, queued messages of QoS 0, and deliveries on their way to a gateway.
    struct mqtt_usage requests, transients, sent;
    size_t sent_bytes;                // with the bytes that are not charged yet
    uint64_t sent_key, sent_turn_ns;  // of the last delivery
    uint64_t step_ns;                 // of the last charge
    struct rt_timer sent_timer, memory_timer;
    struct rt_timer block_timer;  // armed while the inboxes block the feed
    bool holds_deliveries;
    size_t fetch_count, page_bytes;  // of retained messages: running fetches, and the last page

    uint64_t held_bytes;            // of the tenant's limit of stored bytes
    struct rt_timer storage_timer;  // armed while retained messages wait for that limit

    struct rt_timer quota_timer;  // armed once a session has been full without dropping
    bool has_exceeded_quota;      // a session may have to end

    struct mqtt_traffic traffic;
    struct mqtt_sys *sys;  // NULL: no connected device subscribes to $SYS
};

// ADMITTING --> ACCEPTING --> OPEN --> CLOSING. A claim begins in OPEN, and each phase may lead to
// CLOSING. An attachment has its session in ACCEPTING and OPEN.
enum mqtt_phase {
    MQTT_PHASE_ADMITTING,
    MQTT_PHASE_ACCEPTING,  // CONNACK waits for `mark`
    MQTT_PHASE_OPEN,
    MQTT_PHASE_CLOSING  // the close, or a refusing CONNACK, waits for `mark`
};

// A device's connection, for as long as one link joins it to this shard. Nothing of it is stored.
struct mqtt_attachment {
    struct mqtt_peer *peer;
    struct mqtt_session *session;
    struct mqtt_engine *engine;
    enum mqtt_phase phase;

    uint32_t subacks;  // deliveries wait until these have been sent
    uint32_t window, window_max, qos2_window;
    uint32_t packet_size_max;
    uint32_t sent;        // the first items of the inbox, which this attachment has sent
    uint32_t sent_qos2;   // those of them with QoS 2
    uint32_t loans;       // unacknowledged messages of shared subscriptions
    uint32_t passed;      // counts the items that were sent or dropped, and may wrap
    uint32_t finished;    // counts the finished deliveries, up to a limit
    uint32_t awaited_s;   // time of the loop since which messages in flight get no acknowledgement
    uint64_t sweep_mark;  // of the latest drops of unfit items; sending waits for it
    uint64_t sweep_ms;    // their time, by which items expire until sending has resumed; 0: none
    struct rt_list transients;
    size_t transient_bytes;
    struct mqtt_payload_load load;
    struct mqtt_scanning *scanning;  // NULL: no page is being fetched
    struct mqtt_sharing *sharing;    // NULL: it never had a shared subscription

    struct rt_list started, held;  // requests, in their order
    uint32_t publishes;            // that wait for their data topic
    uint32_t acknowledgements;     // that are not confirmed yet
    struct mqtt_publish intents;   // of the session's earlier connections
    bool awaits_intents;
    bool is_subscribing;
    bool may_connect;          // it was checked since the last change of patterns or grants
    bool awaits_rules;         // a message cannot be judged, so nothing is sent
    uint8_t spared_publishes;  // that were admitted while the inboxes or the storage were full
    bool has_disconnect;
    struct mqtt_disconnect disconnect;

    struct mqtt_served_space *served;
    struct broker_tenant_uses tenant;
    struct mqtt_admission *admission;  // the CONNECT, until it is answered
    struct mqtt_connected answer;
    uint64_t mark;
    uint64_t password_id;       // as in struct mqtt_device_facts; 0 without authorization
    uint64_t takeover_debt_ns;  // a time, which each take-over of this client id moves ahead
    struct rt_list link, queue_link, space_link;
    uint16_t releases;  // PUBRELs that it has sent for the first doubtful ids of its session
    bool is_woken;      // `queue_link` is in its namespace's `ready`
    uint8_t close_code, version, address_size;
    uint8_t address[];
};

static inline struct mqtt_engine *mqtt_engine_of(const struct mqtt_shard *shard) {
    return shard->parts[MQTT_PART_SESSIONS];
}

static inline uint32_t mqtt_attachment_now_s(const struct mqtt_attachment *conn) {
    return (uint32_t)(rt_loop_now(conn->engine->shard->loop) / RT_NS_PER_S);
}

// Call this before each message that goes in flight. It starts the wait for an acknowledgement if
// none is in flight yet.
static inline void mqtt_attachment_await(struct mqtt_attachment *conn) {
    if (!conn->sent && !conn->loans) conn->awaited_s = mqtt_attachment_now_s(conn);
}

static inline uint64_t mqtt_lesser(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t mqtt_greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

// engine.c
uint64_t mqtt_engine_wall_ms(struct mqtt_engine *engine);  // the same throughout a turn
void mqtt_space_start_feed_and_watches(
    struct mqtt_served_space *served);  // its feed, publisher and rules
// Whether the mapping, the grants and the stored rules have been loaded.
bool mqtt_space_has_rules(const struct mqtt_served_space *served);
void mqtt_space_wake(struct mqtt_served_space *served);
// Makes the session an orphan if its user has been removed.
void mqtt_session_review_owner(struct mqtt_session *session);
void mqtt_session_record_full(const struct mqtt_session *session);
void mqtt_session_count_drop(struct mqtt_session *session, enum mqtt_drop reason);
// `event` is a literal, since the format of a warning labels its metric.
#define mqtt_session_warn(session, event)                                       \
    (rt_log_allows(&(session)->space->served->engine->log_limit, MQTT_LISTENER) \
         ? mqtt_session_warn_unthrottled(session, event)                        \
         : (void)0)
// Logs without the rate limit, for a loss of which only this line tells the session.
#define mqtt_session_warn_unthrottled(session, event)                             \
    rt_log_warn(MQTT_LISTENER, event " namespace=%.*s client=%.*s",               \
                (int)(session)->space->name.size, (session)->space->name.data,    \
                (int)mqtt_lesser((session)->client_size, MQTT_LOGGED_CLIENT_MAX), \
                (session)->client)
void mqtt_attachment_send_stamp(const struct mqtt_attachment *conn);
void mqtt_attachment_wake(struct mqtt_attachment *conn);
void mqtt_attachment_await_namespace(struct mqtt_attachment *conn);
// If one of these returns true, the attachment is woken when the log has stored more.
bool mqtt_attachment_awaits_batch(struct mqtt_attachment *conn, uint64_t mark);
bool mqtt_attachment_awaits_log_capacity(struct mqtt_attachment *conn);

// checks.c: permissions. These two fail with RT_EACCESS if denied, and with RT_EAGAIN if the rules
// are not known. They count a denial, and write it to the audit log.
rt_err mqtt_attachment_check_connect(struct mqtt_attachment *conn, struct mqtt_actor actor,
                                     struct rt_bytes will_name);  // empty: none
rt_err mqtt_session_check(struct mqtt_session *session, enum broker_operation operation,
                          struct rt_bytes name);
// Whether the device's password is not its user's, according to this broker's copy of the users.
// Such a device gets no permission decisions: its connection has to end.
bool mqtt_attachment_lacks_login(struct mqtt_attachment *conn, struct rt_bytes role);
// Returns false if the message is denied. If that is not known, mqtt_attachment_may_send() becomes
// false until the rules change.
bool mqtt_session_may_receive(struct mqtt_session *session, const struct mqtt_message *message);
bool mqtt_will_awaits_rules(struct mqtt_session *session);
void mqtt_session_forget_checks(struct mqtt_session *session);  // its role or address may be new

// memory.c
void mqtt_space_memory_open(struct mqtt_served_space *served);
void mqtt_space_memory_close(struct mqtt_served_space *served);
void mqtt_space_charge(struct mqtt_served_space *served);  // what the stored sessions have now
// Whether sessions, wills and subscriptions may take `more` bytes.
bool mqtt_space_admits(struct mqtt_served_space *served, size_t more);
// Sets and returns `*is_spared`: whether the publish must be let through, since a refusal would
// stop the device from emptying its inbox. The caller counts such a publish in `spared_publishes`.
bool mqtt_attachment_exempt_publish(const struct mqtt_attachment *conn, bool *is_spared);
// Whether the inboxes have memory for a new message of QoS 1 or 2. A refusal is counted and logged.
bool mqtt_attachment_admits_publish(struct mqtt_attachment *conn, bool *is_spared);
// The window for the inbox, which is smaller while the tenant has no memory left.
uint32_t mqtt_attachment_window(const struct mqtt_attachment *conn);
void mqtt_attachment_await_memory(struct mqtt_attachment *conn);  // wakes it after a few ms
// Whether the packet exceeds the device's size limit, measured as the gateway does before adding an
// alias.
bool mqtt_attachment_is_too_large(const struct mqtt_attachment *conn,
                                  const struct mqtt_delivery *delivery);
// As mqtt_peer_can_receive() and mqtt_peer_deliver(), within the tenant's memory in flight. A
// delivery of QoS 0 that is too large is dropped and counted, since the gateway would not report
// it.
bool mqtt_attachment_can_receive(struct mqtt_attachment *conn);
void mqtt_attachment_deliver(struct mqtt_attachment *conn, uint64_t key,
                             const struct mqtt_delivery *delivery);

// storage.c: the tenant's limit of stored bytes. It is open only while the memory is.
void mqtt_space_storage_open(struct mqtt_served_space *served);
void mqtt_space_storage_close(struct mqtt_served_space *served);
void mqtt_space_hold_storage(struct mqtt_served_space *served);  // what the inboxes have now
bool mqtt_storage_admits_publish(struct mqtt_attachment *conn, const struct mqtt_message *message,
                                 bool *is_spared);
// Whether retained messages may be copied to the inbox. If not, the attachment is woken later.
bool mqtt_storage_admits_copies(struct mqtt_attachment *conn);

// transients.c: messages of QoS 0. A fanout is one message on its way to its recipients. The
// message is copied once, and only if a recipient has to wait.
struct mqtt_fanout {
    const struct mqtt_message *message;
    uint64_t key;
    struct mqtt_message_copy *copy;
    bool is_paced;  // the sender waits for the device, so no limit drops the message
};
uint64_t mqtt_engine_next_key(struct mqtt_engine *engine);
void mqtt_transient_offer(struct mqtt_fanout *fanout, const struct mqtt_recipient *recipient);
// Sends what is due before the next item of the inbox. Returns false if the peer is full.
bool mqtt_transients_send(struct mqtt_attachment *conn);
// Call this before dropping the unsent item at `index`, so that the QoS 0 messages before it still
// wait for earlier items.
void mqtt_transients_keep_order(struct mqtt_attachment *conn, uint32_t index);
// Call this after that drop, so that the QoS 0 messages that followed the item wait until the drop
// is stored.
void mqtt_transients_hold(struct mqtt_attachment *conn, uint32_t index);
// Whether the namespace's QoS 0 queues have used up their memory.
bool mqtt_transients_lack_memory(const struct mqtt_served_space *served);
void mqtt_transients_clear(struct mqtt_attachment *conn);

static inline bool mqtt_attachment_may_send(const struct mqtt_attachment *conn) {
    return conn->phase == MQTT_PHASE_OPEN && !conn->subacks && !conn->awaits_rules &&
           conn->served->watch.rules;
}

// releasing.c: PUBRELs for doubtful packet ids (struct mqtt_doubtful_ids). After a recovery, this
// function forgets the received ids, and marks all sent ones as doubtful.
void mqtt_session_recover_ids(struct mqtt_engine *engine, struct mqtt_session *session);
void mqtt_releasing_begin(struct mqtt_attachment *conn);  // before deliveries; may be repeated
// Sends the PUBRELs that must precede the item. Returns false while the item's id is doubtful.
bool mqtt_releasing_prepare_packet_id(struct mqtt_attachment *conn,
                                      const struct mqtt_inbox_item *item);
// Called when the device has sent PUBCOMP for this id, which shows that it has got the earlier
// PUBRELs too.
void mqtt_releasing_confirm(struct mqtt_attachment *conn, uint16_t id);

// delivering.c: the inbox
void mqtt_delivering_open(struct mqtt_attachment *conn, const struct mqtt_device_facts *device);
bool mqtt_delivering_is_full(const struct mqtt_engine *engine, const struct mqtt_session *session);
// Whether the session has to end if it is full.
bool mqtt_delivering_lacks_capacity(const struct mqtt_session *session);
// Called when the inbox has grown or was loaded. If it is full, `quota_timer` checks it from now
// on.
// Polled because the room for inboxes moves with the memory that other tenants and loops use.
enum { MQTT_QUOTA_POLL_MS = 200 };
void mqtt_delivering_watch_quota(const struct mqtt_engine *engine,
                                 const struct mqtt_session *session);
// Drops the oldest unsent items of a full inbox.
void mqtt_delivering_trim(struct mqtt_engine *engine, struct mqtt_session *session);
// Gives packet ids to the items that are sent next.
void mqtt_delivering_assign_ids(struct mqtt_attachment *conn);
// Whether the next item of the inbox has to wait for an acknowledgement.
bool mqtt_delivering_is_window_full(const struct mqtt_attachment *conn);
void mqtt_delivering_send(struct mqtt_attachment *conn);
// Applies PUBACK, PUBREC, PUBCOMP or a discard. Returns the tag of the delivery, or 0 if the
// request fits none.
uint64_t mqtt_delivering_acknowledge(struct mqtt_attachment *conn,
                                     const struct mqtt_request *request);
// Called when the connection has ended. Items that were not sent lose their packet ids.
void mqtt_delivering_free_unsent_ids(struct mqtt_engine *engine, struct mqtt_session *session);

// sharing.c: shared subscriptions
void mqtt_sharing_join(struct mqtt_attachment *conn, const struct mqtt_subscription *subscription);
void mqtt_sharing_leave(struct mqtt_attachment *conn, const struct mqtt_subscription *subscription);
void mqtt_sharing_send(struct mqtt_attachment *conn);
void mqtt_sharing_acknowledge(struct mqtt_attachment *conn, const struct mqtt_request *request);
void mqtt_sharing_close(struct mqtt_attachment *conn);

// scanning.c: retained messages. This function fetches the next page, if there is one and the
// device has taken enough of the last one.
void mqtt_scanning_advance(struct mqtt_attachment *conn);
void mqtt_scanning_cancel(struct mqtt_attachment *conn);

// routing.c
void mqtt_routing_start(struct mqtt_engine *engine);
// Called when the namespace may have more subscriptions than before.
void mqtt_routing_update(const struct mqtt_served_space *served);
// Gives a message of QoS 0, which no data topic has, to the connected devices that it matches.
void mqtt_routing_announce(const struct mqtt_served_space *served,
                           const struct mqtt_message *message);
void mqtt_routing_close(struct mqtt_engine *engine);

// sys_topics.c: the statistics of a namespace below $SYS
#define MQTT_SYS_HANDLER "mqtt.sys"
void mqtt_sys_serve(struct broker_remote_request *request);  // the statistics of one shard
void mqtt_sys_request_stats(
    struct mqtt_served_space *served);  // a connected device has such a filter
// Like mqtt_sys_request_stats, for a filter that is about to be stored. If it returns true, the
// attachment is woken when the first statistics have come, or within a second.
bool mqtt_sys_awaits_stats(struct mqtt_attachment *conn);
// Sends the present values as retained messages.
void mqtt_sys_send_current(struct mqtt_attachment *conn, struct rt_bytes filter);
void mqtt_sys_close(struct mqtt_served_space *served);

// subscribing.c: one SUBSCRIBE or UNSUBSCRIBE
struct mqtt_subscribing *mqtt_subscribing_new(struct mqtt_attachment *conn,
                                              const struct mqtt_request *request);
// Returns true when only the answer is left. Otherwise the attachment will be woken.
bool mqtt_subscribing_advance(struct mqtt_subscribing *op);
struct rt_bytes mqtt_subscribing_codes(const struct mqtt_subscribing *op);
void mqtt_subscribing_free(struct mqtt_subscribing *op);

// pipeline.c. Opening holds requests back until the will and the QoS 2 messages of earlier
// connections are stored.
void mqtt_pipeline_open(struct mqtt_attachment *conn);
void mqtt_pipeline_add(struct mqtt_attachment *conn, const struct mqtt_request *request);
void mqtt_pipeline_start_held_requests(struct mqtt_attachment *conn);
void mqtt_pipeline_answer(struct mqtt_attachment *conn);
// Called when the connection ends. Its messages that wait behind a SUBSCRIBE are published
// nevertheless.
void mqtt_pipeline_flush(struct mqtt_attachment *conn);
void mqtt_pipeline_close(struct mqtt_attachment *conn);

// endings.c: the ends of connections and sessions, and wills
void mqtt_attachment_detach(struct mqtt_attachment *conn);  // adds no record
void mqtt_attachment_close(struct mqtt_attachment *conn, uint8_t code);
void mqtt_session_init_timer(struct mqtt_engine *engine, struct mqtt_session *session);
// Arms the timer of a session without an attachment.
void mqtt_session_schedule(struct mqtt_engine *engine, struct mqtt_session *session);
// Ends the connection, if there is one, with this code for the device. Then it publishes the will
// and ends the session, if these are due. Returns false if the session has ended.
bool mqtt_session_disconnect(struct mqtt_engine *engine, struct mqtt_session *session,
                             uint8_t code);
// Ends the session. While the rules for its will are not known, it is only marked as expired, and
// its timer ends it later.
void mqtt_session_end(struct mqtt_engine *engine, struct mqtt_session *session, uint8_t code);

// quota.c: ends full sessions
void mqtt_space_quota_open(struct mqtt_served_space *served);

// migration.c: standby namespaces stored by Geminga 0.4
rt_err mqtt_migration_apply(struct mqtt_engine *engine, struct rt_bytes body);
void mqtt_migration_start(struct mqtt_engine *engine);  // before the timers of sessions start
void mqtt_migration_write_images(struct mqtt_engine *engine);
void mqtt_migration_close(struct mqtt_engine *engine);

// gaps.c
void mqtt_gaps_start(struct mqtt_engine *engine);
void mqtt_gaps_close(struct mqtt_engine *engine);

// admission.c: CONNECT and claims
void mqtt_admission_open(struct mqtt_attachment *conn, struct mqtt_connection_id id,
                         const struct mqtt_connect *connect);
void mqtt_admission_decide(struct mqtt_attachment *conn);
void mqtt_admission_close(struct mqtt_attachment *conn);
void mqtt_admission_claim(struct mqtt_attachment *conn, struct mqtt_connection_id id,
                          struct rt_bytes client, struct mqtt_stamp stamp);

// attachments.c
struct mqtt_served_space *mqtt_space_start_serving(struct mqtt_engine *engine,
                                                   struct mqtt_space *space);
void mqtt_space_stop_serving(struct mqtt_served_space *served);  // it has no attachment
void mqtt_attachments_start(struct mqtt_engine *engine);
void mqtt_attachments_close(struct mqtt_engine *engine);

// part.c
extern const struct mqtt_part_kind mqtt_sessions_part;

#endif
