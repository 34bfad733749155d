// Notifies the clients of a bundle that moves to a known broker.
//
// Producers are told only once that broker has the bundle, and get its address, so they connect at
// once. Told earlier, a client would look the topic up too soon, and back off longer after each
// attempt. What a producer sends meanwhile is dropped, and it resends that to the new broker.
//
// Consumers are told at once: a disconnected client keeps its acknowledgements, while those sent to
// a closed topic would be lost. They get the address if the new broker lets them wait until it has
// the bundle.
#ifndef GEMINGA_BROKER_TOPIC_DEPARTURES_H
#define GEMINGA_BROKER_TOPIC_DEPARTURES_H

#include "broker/cluster/owners/owners.h"

struct broker_topics;
struct broker_topic;

struct broker_departure_notice {
    // `urls` are those of the new broker; if NULL, the client has to look the topic up.
    void (*tell)(struct broker_departure_notice *notice, const struct broker_urls *urls);
    struct rt_list link;  // empty unless it waits; remove it to give up waiting
};

void broker_departures_init(struct broker_topics *topics);
void broker_departures_close(struct broker_topics *topics);  // tells all that wait

// Called when the topics of this bundle are about to be closed. `urls` are those of the new broker
// if clients can wait there, and NULL if they cannot or it is not known. A producer that was not
// told within two seconds is told without an address.
void broker_departure_begin(struct broker_topics *topics, struct rt_bytes space,
                            const struct broker_range *range, const struct broker_urls *urls);
// Returns the address for a consumer of the topic; NULL: the client has to look the topic up.
const struct broker_urls *broker_departure_urls(const struct broker_topic *topic);
// Returns false if the topic does not move to a given broker: the client has to be told at once.
bool broker_departure_wait(const struct broker_topic *topic,
                           struct broker_departure_notice *notice);
// Ends the move: the new broker has the bundle, unless `urls` is NULL. May be called from any loop.
void broker_departure_end(struct broker_topics *topics, struct rt_bytes space,
                          const struct broker_range *range, const struct broker_urls *urls);

#endif
