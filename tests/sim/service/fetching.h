// One topic of the cluster, with a producer that fills it and fetches that read it.
#ifndef GEMINGA_TESTS_SIM_SERVICE_FETCHING_H
#define GEMINGA_TESTS_SIM_SERVICE_FETCHING_H

#include "broker/service/fetch/fetch.h"
#include "tests/sim/service/cluster.h"

#define TOPIC "persistent://public/default/t"
#define TOPIC_PATH "/admin/v2/persistent/public/default/t"
#define KEEPS_ALL "--defaultRetentionTimeInMinutes=-1", "--defaultRetentionSizeInMB=-1"
#define NUMBERS                          \
    "--brokerEntryMetadataInterceptors=" \
    "org.apache.pulsar.common.intercept.AppendIndexMetadataInterceptor"

// Opens the cluster with these flags, and the producer.
#define BEGIN(...)                                          \
    static const char *const flags[] = {__VA_ARGS__, NULL}; \
    cluster_open(1, flags);                                 \
    producer_open()

int owner_admin(const char *method, const char *path, const char *body);  // as cluster_admin()

void producer_open(void);
void producer_close(void);
// Stores an entry for each word. Commas separate the messages of a batch. A message is "VALUE" or
// "KEY=VALUE".
void publish(const char *words);
void publish_numbers(unsigned first, unsigned count);  // an entry for each number
void publish_bytes(size_t size);                       // an entry with one message of this size
void publish_noise(size_t size);                       // the same, which bookies cannot compress
void txn_begin(void);                                  // messages belong to it until its end
void txn_suspend(void);                                // further messages do not
void txn_end(bool commits);

struct fetching {
    struct broker_fetch fetch;
    struct broker_service *service;
    // The results.
    bool is_done, is_refused;
    enum broker_reason reason;
    char why[256];
    char words[CLUSTER_TEXT_SIZE];  // the values, as publish() takes them
    struct broker_fetched fetched;  // without its entries
    uint32_t digest;                // of the entries: bytes and positions
    uint64_t began_ms, took_ms;
};

// The caller has set `fetch`, but for `done`. An empty topic stands for TOPIC.
void fetching_start(struct fetching *fetching, struct broker_service *service);
// Fetches on the topic's owner, or on the other broker, and waits for the result. It is valid until
// the next call.
const struct fetching *fetch_here(struct broker_fetch_range range);
const struct fetching *fetch_there(struct broker_fetch_range range);

#define RANGE(...) ((struct broker_fetch_range){__VA_ARGS__})
#define AFTER(position, ...) RANGE(.start = BROKER_FETCH_AFTER, .after = (position), __VA_ARGS__)
#define EARLIEST(...) RANGE(.start = BROKER_FETCH_EARLIEST, __VA_ARGS__)

void expect_words(const struct fetching *fetching, const char *words);
void expect_refusal(const struct fetching *fetching, enum broker_reason reason);

#endif
