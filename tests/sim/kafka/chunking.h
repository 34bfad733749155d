// Publishes single chunks to TOPIC, through the producer that BEGIN has opened.
#ifndef GEMINGA_TESTS_SIM_KAFKA_CHUNKING_H
#define GEMINGA_TESTS_SIM_KAFKA_CHUNKING_H

#include "broker/topic/topic.h"

enum { CHUNKS = 3 };  // of each message

// The payload of a chunk is its index.
struct chunk {
    struct broker_publish publish;
    struct broker_topic *topic;
    char key, digit;
    char uuid;       // 0: `u`
    int64_t age_ms;  // of its message, by the producer's clock
    uint64_t size;   // that the message announces; 0: the true one
    bool is_replicated;
    rt_err err;
    bool is_stored;
};

// Waits for the answer.
rt_err chunk_store(struct chunk chunk);
// `digits`: the indexes of the chunks, which must all be stored.
void chunks_store(char key, const char *digits);
void replicated_store(char key, const char *digits);

#endif
