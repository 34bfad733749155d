// The oracle knows what clients were told and what operators did, and nothing of the servers.
//
// A confirmed message is owed to each subscription of its topic in each region, until the
// subscription has acknowledged it or something has excused it. An excused message may still come.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_ORACLE_H
#define GEMINGA_TESTS_SIM_SYSTEM_ORACLE_H

#include "client/consumer.h"
#include "tests/sim/system/system.h"

enum { MESSAGES_MAX = 1024, PAYLOAD_MAX = 800, KEY_SIZE = 24, SCHEMA_COUNT = 3 };
enum { TXN_TIMEOUT_MS = 4000, BACKLOG_QUOTA_BYTES = 1500 };
enum { CHUNK_SIZE = 300, FAILS_ALWAYS = 1 << 30, UNKNOWN_PARTITION = -2 };

// The subscriptions and readers that each topic has. Each has a row in audiences.c.
enum audience {
    ORDERED,
    SHARED,
    TABLE,
    ROAMING,
    SHADOWING,
    LEASING,
    READER,
    TABLE_READER,
    FETCHER,
    TABLE_FETCHER,
    LISTENING,
    DEAD_LETTERS,  // reads the dead letters of SHARED
    KAFKA_MEMBER,
    KAFKA_READER,
    KAFKA_SHARER,
    MQTT_GUEST,
    AMQP_GUEST,
    AUDIENCES
};

struct audience_row {
    const char *name;
    uint64_t needs;  // features
    bool is_reader;  // reads what is retained, at the end
    bool is_shared, is_compacted, fetches, is_kafka, is_guest;
};
extern const struct audience_row audience_rows[AUDIENCES];

struct audience_place {
    unsigned region, topic;
    enum audience audience;
};
bool audience_exists(struct audience_place place);
// Visits all that exist: for (place = {0}, i = 0; audience_next(&place, &i);)
bool audience_next(struct audience_place *place, unsigned *cursor);

struct transaction {
    // ASKED: a commit was asked for, and its outcome is not known.
    enum { TXN_OPEN, TXN_ASKED, TXN_COMMITTED, TXN_ABORTED } state;
    uint64_t began_ns, committed_ns;
    bool may_be_saved;  // its end was asked for before the last backup ended
    bool is_cut;        // a restore has taken some of it, or has fenced its producer
};

struct position {
    int64_t ledger, entry;
    bool is_known;
};

bool position_is_at(struct position position, const struct client_id *id);

// A delivery by a subscription with retries.
struct attempt {
    struct position position;
    uint64_t at_ns;
    uint32_t count;  // of redeliveries, as the broker has said
    bool is_rejected, is_of_second;
};

// What has become of a message for one audience in one region.
struct fate {
    bool is_excused;
    bool has_come;
    bool was_held;           // by a transaction at a restore, and has not come since
    bool is_done;            // acknowledged
    struct position stored;  // where its acknowledgement must last, as far as is known now
    uint64_t done_ns;
    const struct transaction *txn;  // that acknowledges it
    struct attempt attempt;         // the last one
};

// A dead letter, or a letter that was sent back.
struct letter_copy {
    uint32_t origin;  // checksum of the id of the entry that was given up
    struct position position;
};

// A message in the log of one region.
struct presence {
    bool is_excused;     // the log need not have it
    bool may_be_twice;
    struct position position;
    int64_t schema_version;        // as delivered; -1: none
    unsigned failures;             // rejections, crashes and transactions of SHARED's consumers
    bool may_be_dropped;           // from backlogs, by a time to live or a quota
    bool may_be_purged;            // by Kafka's DeleteRecords
    bool may_be_purged_elsewhere;  // which also takes it from a group that has not read it here
    bool is_dead_letter;
    // A seek or a restore delivers the message again, and it may fail again. So it is with Pulsar's
    // dead letter policy.
    bool may_die_twice;
    struct letter_copy letter, sent_back;  // the latest of each
    bool has_come_back;  // a letter that was sent back has arrived, or has become a letter again
    struct fate fates[AUDIENCES];
};

// What a message means to the features of queues.
struct traits {
    enum colour { NO_COLOUR, RED, GREEN, BLUE, COLOURS } colour;  // its tag
    unsigned priority, ttl_ms;
    bool has_absolute_expiry;
    bool is_jms;        // it names its priority and its deadline as pulsar-jms does
    unsigned failures;  // how often an application rejects it, if the broker retries
    bool kills;         // the application crashes at it
};

struct message {
    enum { QUEUED, SENT, CONFIRMED, UNKNOWN } state;
    unsigned region, topic, producer;  // producer: a number for each process
    enum protocol protocol;
    unsigned key, size, schema, delay_ms;
    bool is_forwarded;  // has the properties of a message that was received
    bool is_replaced;   // by a later one with its key
    // A pushed message has no receipt. It counts as confirmed when it has reached an audience, or
    // when its region has had no fault for some seconds after it. Then it is settled.
    bool is_pushed, is_settled;
    bool was_undisturbed;  // until it was settled, not even by an unload
    bool is_half;          // `txn` is its row in the database
    bool is_idempotent;    // from a producer of Kafka
    struct traits traits;
    const struct transaction *txn;
    uint64_t queued_ns, sent_ns, confirmed_ns;
    int32_t partition;
    struct position receipt;
    unsigned promotions;  // of a standby, before the receipt
    struct presence in[REGIONS];
};

extern struct message messages[MESSAGES_MAX];
extern unsigned message_count;

// WHAT CLIENTS REPORT

struct message *oracle_add(const struct message *message);  // NULL: there are enough
struct rt_bytes oracle_payload(const struct message *message, char text[PAYLOAD_MAX]);
void oracle_receipt(struct message *message, client_result result, const struct client_id *id);
void oracle_half_receipt(struct message *message, client_result result);
struct message *oracle_identify(struct audience_place place, struct rt_bytes data);
// The consumer acknowledges it at once, in `txn` unless that is NULL.
void oracle_delivery(struct audience_place place, const struct client_message *delivered,
                     const struct transaction *txn);
// A cumulative acknowledgement also covers what a transaction had taken and not committed.
void oracle_acked_up_to(struct audience_place place, const struct client_id *id);
// The consumer rejects it, or crashes.
void oracle_failed_delivery(struct audience_place place, const struct client_message *delivered);
// Another copy of the message may be on its way, or may have been acknowledged.
void oracle_timed_out(struct audience_place place, const struct client_message *delivered);
// A consumer has sent an acknowledgement that gets a reply. A confirmed one lasts through any
// fault.
void oracle_leased_delivery(struct audience_place place, const struct client_message *delivered,
                            bool is_confirmed);
// A fetcher or SUB socket acknowledges nothing, and checks by itself that no entry comes twice.
void oracle_unacked_delivery(struct audience_place place, const struct client_message *delivered);
// A consumer of Kafka sees the index of a partition, and offsets, which kafka/offsets.h checks.
void oracle_record_delivery(struct audience_place place, struct message *message, unsigned index);
// A client of MQTT or AMQP sees no position.
void oracle_guest_delivery(struct audience_place place, struct message *message);
// A SUB socket that dialed at `dialed_ns` is owed the later messages of its region, until a fault.
// `refusal` NULL: its broadcast was confirmed.
void oracle_broadcast_begins(struct audience_place place, uint64_t dialed_ns, const char *refusal);
void oracle_broadcast_ends(struct audience_place place);
uint32_t txn_timeout_ms(void);
struct transaction *oracle_txn_begin(void);
void oracle_txn_commit(struct transaction *txn);
void oracle_txn_outcome(struct transaction *txn, unsigned region, client_result result,
                        const char *why);
// A part of a transaction of Kafka is visible, so all of it is owed. False: no commit was asked
// for.
bool oracle_txn_shows(const struct transaction *txn);
void oracle_txns_back_up(void);                      // a backup has ended
void oracle_txn_cut(const struct transaction *txn);  // by a restore, unless its end may be saved
void oracle_consumer_stopped(struct audience_place place);

// WHAT OPERATORS AND FAULTS DO

// A crash may lose "about the last second of acknowledgements" (docs/guarantees.md): one second
// until a cursor is written, and the way to the broker and to the bookies.
#define UNSTORED_ACKS_NS MILLISECONDS(1200)

// Acknowledgements younger than `unstored_ns` may be lost, and so may all until `until_ns`.
// Producers may wait until then.
void oracle_disturb(unsigned region, uint64_t unstored_ns, uint64_t until_ns);
// The same, and pushed messages and broadcasts may be dropped.
void oracle_fault(unsigned region, uint64_t unstored_ns, uint64_t until_ns);
uint64_t oracle_calm_ns(unsigned region);  // the end of its last disturbance
// Whether a disturbance or a quota may have delayed or refused a producer since then.
bool oracle_is_excused_since(unsigned region, uint64_t time_ns);
// Whether a move of the load manager may have dropped the acknowledgement (disturbances.c).
bool ack_has_met_move(const struct fate *fate, struct audience_place place, uint64_t travel_ns);
void oracle_reset(struct audience_place place, bool is_confirmed);  // to the earliest message
void oracle_skip(struct audience_place place, uint64_t asked_ns, bool is_confirmed);
// The topic was deleted and created again. `drops_unsent`: with the backlog for the other region.
void oracle_log_replaced(unsigned region, unsigned topic, bool drops_unsent);
void oracle_sent_back(struct message *message, struct audience_place place);  // its dead letter
void oracle_back_up(unsigned region);
void oracle_backup_ends(unsigned region);  // of one during which clients have gone on
// In place of the two: the region goes back to a cut, which has all that was confirmed before then.
void oracle_cut(unsigned region, uint64_t time_ns);
void oracle_restore(unsigned region);

// Policies of a region that excuse something while they are set.
struct limits {
    unsigned ttl_s;        // 0: none
    bool evicts, refuses;  // backlogs; producers
};
void oracle_limit(unsigned region, struct limits limits);
struct limits oracle_limits(unsigned region);
void oracle_limits_apply(void);  // excuses what a time to live may have removed by now
// A broker has logged an eviction from the topic with this local name, up to the position `last`.
// It excuses only those of these messages that an evicting quota permits it to take.
void oracle_eviction(unsigned region, struct rt_bytes topic, struct position last);
bool eviction_may_take(const struct message *message, unsigned region, struct rt_bytes topic,
                       struct position last);  // evictions.c

// RULES, besides those for each delivery

void oracle_check_producers(void);
bool oracle_has_unanswered(void);
const struct message *oracle_find_owed(struct audience_place place);                 // or NULL
bool oracle_is_awaited(const struct message *message, struct audience_place place);  // has not come
bool oracle_must_have(const struct message *message, unsigned region);
bool oracle_is_stored_once(const struct message *message, unsigned region);
// Whether a seek or skip whose outcome is not known may have touched the message.
bool oracle_is_lenient(const struct message *message, struct audience_place place);
const char *message_text(const struct message *message);  // valid until the next call
const char *audience_text(struct audience_place place);

#endif
