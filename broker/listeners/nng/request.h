// The text that nng's programs send (docs/http-and-nng.md, "Requests"). Pure.
//
//   publish orders key=k1 p.color=red -- the payload
//
// The first line has a verb, its operands and options, separated by spaces, in which %XX stands for
// any byte. It ends at a line feed or at the word "--", and all that follows is the payload.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_REQUEST_H
#define GEMINGA_BROKER_LISTENERS_NNG_REQUEST_H

#include "broker/service/handles/message.h"

enum {
    BROKER_NNG_LINE_MAX = 64 << 10,
    BROKER_NNG_PROPERTIES_MAX = 100,
    // A REQ socket sends its request again after 60 s, so an answer has to come well before.
    BROKER_NNG_WAIT_MAX_MS = 30000
};

enum broker_nng_verb {
    BROKER_NNG_PUBLISH,
    BROKER_NNG_RECEIVE,
    BROKER_NNG_ACK,
    BROKER_NNG_NACK,
    BROKER_NNG_BROADCAST
};

// Zeroed at first, and reused for many requests. Its texts are valid until the next one.
struct broker_nng_request {
    enum broker_nng_verb verb;
    struct rt_bytes token;  // empty: none
    // These are NUL-terminated, or empty.
    struct rt_bytes topic_as_given, topic, subscription, producer;
    struct rt_bytes id;  // of ack and nack

    struct broker_message message;  // of publish; its payload borrows from the parsed bytes
    uint64_t delay_ms;

    uint64_t wait_ms, lease_ms;  // of receive, like the members below
    bool starts_at_latest, is_failover, reads_compacted, acks_at_once;

    struct rt_buf texts, full_name, encoded_key;  // private from here
    struct proto_pulsar_property properties[BROKER_NNG_PROPERTIES_MAX];
};

// On RT_EINVAL, `why` says what is wrong. It quotes no value, since that might be a token.
rt_err broker_nng_request_parse(struct broker_nng_request *request, struct rt_bytes bytes,
                                struct rt_why *why);
void broker_nng_request_fini(struct broker_nng_request *request);

#endif
