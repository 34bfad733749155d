// Two brokers with two loops each, three bookies, and writers and subscribers that run inside the
// brokers as those of a listener do. A place is one of the four loops. So for any topic one place
// is its own loop, one is the other loop of its broker, and two are in the other broker.
#ifndef GEMINGA_TESTS_SIM_HANDLES_STAGE_H
#define GEMINGA_TESTS_SIM_HANDLES_STAGE_H

#include <criterion/criterion.h>

#include "broker/node/node.h"
#include "broker/service/handles/subscriber.h"
#include "broker/service/handles/writer.h"
#include "tests/sim/ledger/world.h"

enum { BROKERS = 2, LOOPS = 2, PLACES = BROKERS * LOOPS, BOOKIES = 3, MESSAGES_MAX = 400 };

// The namespace has one bundle, so all its topics move together.
#define TOPIC "persistent://public/one/t"
#define TOPIC_PATH "/admin/v2/persistent/public/one/t"
#define NAMESPACE_PATH "/admin/v2/namespaces/public/one"

extern struct world world;
extern unsigned long long stage_seed;

// THE CLUSTER (stage.c)

// `flags` are further options of the brokers, and end with NULL.
void stage_open(uint64_t seed, bool authenticates, const char *const *flags);
// Stops the brokers that run, which needs all handles and their relays to be gone.
void stage_close(void);
struct rt_sim_node *stage_node(unsigned broker);
void stage_run(uint64_t ms);
// Runs `function` in a turn of the place's loop, and returns after it.
void stage_call(unsigned place, void (*function)(struct broker_service *service, void *argument),
                void *argument);
// Sends the request to each broker that runs until one does not redirect it. Returns the status.
int stage_request(const char *method, const char *path, const char *body);
const char *stage_response(void);
void stage_move(unsigned broker);  // the namespace's bundle
void stage_pause_bookies(bool pauses);
// A user whose token expires after this time; 0: never. It is valid until the test ends.
struct broker_handle_user stage_user(const char *role, uint64_t lifetime_s);

// Runs the simulation until the condition holds, for at most two minutes.
#define AWAIT(condition)                                                                 \
    for (uint64_t end_ns = rt_sim_now(world.sim) + 120 * RT_NS_PER_S; !(condition);)     \
    cr_assert(rt_sim_now(world.sim) < end_ns && rt_sim_step(world.sim), "seed %llu: %s", \
              stage_seed, #condition)

// HANDLES (users.c). A test sets the members above "results", and zeroes the others.

struct handle_state {
    bool has_opened, has_ended, is_closing, is_closed;
    enum broker_handle_status opened, ended;
    struct rt_task closed;
};

// Publishes messages that name its place and their number, which is also their key.
struct test_writer {
    unsigned place;
    struct broker_handle_user user;
    struct broker_writer_options options;  // without a topic: TOPIC
    unsigned wanted;                       // messages; may grow
    unsigned pace_ms;                      // between messages; 0: as many as there is room for
    size_t size;                           // of a payload; 0: 8 bytes
    bool repeats_sequence_id;              // each message has the id 5
    unsigned closes_at;  // it closes in the callback of this result; 0: it does not

    struct handle_state state;  // results from here
    unsigned accepted, completed, stored, full;
    uint64_t throttled_ns;
    struct test_write {
        struct broker_write write;
        struct test_writer *writer;
        struct broker_write_result result;  // without its texts
        unsigned turn;                      // its place among the results, from 1 on
    } writes[MESSAGES_MAX];

    struct broker_writer *handle;
    struct broker_writer_owner owner;
    struct rt_timer pace;
};
void test_writer_open(struct test_writer *writer);
void test_writer_add(struct test_writer *writer, unsigned more);
void test_writer_close(struct test_writer *writer);  // returns before it has closed

struct test_subscriber {
    unsigned place;
    struct broker_handle_user user;
    struct broker_subscriber_options options;  // without topics or a pattern: TOPIC
    bool acks, is_stalled;                     // a stalled one pops nothing
    unsigned closes_at;  // it closes in the callback that pops this message; 0: it does not

    struct handle_state state;  // results from here
    unsigned count;
    struct test_delivery {
        unsigned from, number, redeliveries;
        struct broker_message_id id;
        uint64_t index;
        bool has_index;
    } deliveries[4 * PLACES * MESSAGES_MAX];
    unsigned copies[PLACES][MESSAGES_MAX];
    unsigned distinct;

    struct broker_subscriber *handle;
    struct broker_subscriber_owner owner;
};
void test_subscriber_open(struct test_subscriber *subscriber);
void test_subscriber_resume(struct test_subscriber *subscriber);
void test_subscriber_close(struct test_subscriber *subscriber);  // returns before it has closed
// The first copies of each writer's messages came in their order, without a gap.
void test_subscriber_check_order(const struct test_subscriber *subscriber);

enum test_action {
    TEST_ACK_STORED,
    TEST_GIVE_BACK,
    TEST_GIVE_BACK_LATER,
    TEST_UNSUBSCRIBE
};
// Acts on a delivery, and waits for the result if there is one.
enum broker_handle_status test_subscriber_act(struct test_subscriber *subscriber,
                                              enum test_action kind, unsigned delivery);

#endif
