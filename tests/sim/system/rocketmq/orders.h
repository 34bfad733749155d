// The messages of RocketMQ's clients, what has become of them, and the rules about that.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_ROCKETMQ_ORDERS_H
#define GEMINGA_TESTS_SIM_SYSTEM_ROCKETMQ_ORDERS_H

#include "tests/sim/system/rocketmq/link.h"

#define ORDERS "orders"

enum { ORDER_QUEUES = 2, ORDERS_MAX = 512, MAIL_RETRIES = 2, ORDER_BODY_SIZE = 24 };

enum order_kind { ORDER_PLAIN, ORDER_DELAYED, ORDER_HALF };

// The audits read all of a region's topic, and keep their offsets themselves.
enum reader {
    READ_BY_BILLING,
    READ_BY_MAIL,
    READ_BY_POP,
    READ_IN_EAST,
    READ_IN_WEST,
    ORDER_READERS
};
extern const char *const reader_names[ORDER_READERS];

struct order {
    unsigned number, queue;
    enum order_kind kind;
    char tag;           // billing takes no 'c', and the group that pops no 'b'
    unsigned failures;  // before the group mail succeeds
    unsigned delay_ms;
    enum { UNDECIDED, COMMITTED, ROLLED_BACK } verdict;  // of the application's database

    unsigned attempts, copies;
    uint64_t confirmed_ns;  // 0: not yet
    uint64_t due_ns;        // of the first attempt
    bool is_sent_once;      // and nothing has disturbed that
    bool may_be_lost;       // by a restore
    bool is_got[ORDER_READERS];
    bool is_mailed;     // or a dead letter
    uint64_t acked_ns;  // when the group that pops was told that its acknowledgement is stored
};
extern struct order orders[ORDERS_MAX];
extern unsigned order_count;

struct rocketmq_world {
    bool has_rewound;   // a restore has happened
    uint64_t moved_ns;  // when the region of the applications was last restored
};
extern struct rocketmq_world rocketmq_world;

void rocketmq_reach(enum rocketmq_reached situation);
bool rocketmq_was_calm(uint64_t since_ns);
struct rt_bytes order_body(const struct order *order, char text[ORDER_BODY_SIZE]);
struct order *order_of(const struct proto_rocketmq_message *message);  // checks that it is intact
void order_note_place(struct order *order, int64_t offset);
// A message of ORDERS has reached a reader.
void order_note_delivery(struct order *order, enum reader reader,
                         const struct proto_rocketmq_message *message);
// The reader goes on at this offset.
void orders_check_position(enum reader reader, unsigned queue, int64_t offset);
// Excuses the messages that were confirmed after a backup.
void orders_note_restore(uint64_t backup_ns);
void orders_find_lack(struct lack *lack);

#endif
