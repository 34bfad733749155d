// A producer of batches and consumers with filters, on the brokers of service/cluster.h. Message n
// has the property n. A consumer keeps the messages that it has taken until the test answers them,
// also across reconnections. The functions run the simulator until their step is over.
#ifndef GEMINGA_TESTS_SIM_QUEUES_FILTERS_WORKERS_H
#define GEMINGA_TESTS_SIM_QUEUES_FILTERS_WORKERS_H

#include "client/transaction.h"
#include "tests/sim/service/cluster.h"

#define WORKERS_PATH "/admin/v2/persistent/public/default/t"
#define SEED ((unsigned)cluster.world.options.seed)

// Runs the simulator until the condition holds, for at most five minutes.
#define AWAIT(condition)                                                                 \
    for (uint64_t end_ms = cluster_now_ms() + 300000; !(condition); cluster_pass_ms(50)) \
    cr_assert(cluster_now_ms() < end_ms, "seed %u: %s", SEED, #condition)

enum { BATCH_MAX = 150, HELD_MAX = 4000, PADDING_MAX = 30000 };

// Before workers_open. By default the client has another name, and is served as Apache's are.
void workers_as_own_client(bool is_own);
void workers_open(uint64_t seed, enum proto_pulsar_compression compression);
void workers_close(void);  // all workers are closed
// A request below WORKERS_PATH. It asks the brokers until one has done it.
void workers_admin(const char *method, const char *path, const char *body);
// Gives the subscription "s" a filter, or with "" none. `creates`: it does not exist yet.
void workers_set_filter(const char *condition, bool creates);
const struct broker_subscription *workers_subscription(void);  // NULL: it is not loaded
uint64_t workers_backlog(void);                                // UINT64_MAX: the same
// Sends the numbers from `first` on as one batch, and waits for their receipts.
void workers_send(unsigned first, unsigned count);
void workers_pad(size_t size);  // adds so many zeroes to the payloads of later messages

struct held {
    unsigned number;
    struct client_id id;
};

struct worker {
    const char *condition;  // the consumer's filter; NULL: none
    enum proto_pulsar_subscription_type type;
    bool drops, is_reader, acks_within_batches;
    uint32_t queue_size;

    struct held held[HELD_MAX];  // in the order of their arrival
    unsigned count;
    struct client_consumer *consumer;  // NULL: it is closed
    struct client_consumer_owner owner;
};
void worker_open(struct worker *worker);
void worker_close(struct worker *worker);  // forgets what it holds
void worker_take(struct worker *worker);   // adds the messages that have arrived to `held`
void worker_await(struct worker *worker, unsigned count);
struct held worker_pop(struct worker *worker, unsigned index);

enum answer { ACK, ACK_UP_TO, NACK, REDELIVER_ALL };
void worker_answer(struct worker *worker, struct held message, enum answer answer);
// Acknowledges the messages in a transaction. Returns false if its end has failed.
bool worker_transact(struct worker *worker, const struct held *messages, unsigned count,
                     bool commits);
bool worker_has_more(struct worker *worker);

#endif
