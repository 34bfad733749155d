// Connects the topics of all loops with the policies in __change_events
// (broker/catalog/topic_policies). The client that reads them connects to this broker, which
// redirects it to others.
//
// Loop: the node's.
#ifndef GEMINGA_BROKER_NODE_POLICY_EVENTS_H
#define GEMINGA_BROKER_NODE_POLICY_EVENTS_H

#include "broker/catalog/topic_policies/topic_policies.h"
#include "broker/config/config.h"
#include "broker/topic/topic.h"

struct broker_policy_events;

// `topics` has the topics of each loop, and is copied. Its first item belongs to `loop`.
struct broker_policy_events *broker_policy_events_open(struct rt_loop *loop,
                                                       struct broker_topics *const *topics,
                                                       unsigned count,
                                                       const struct broker_config *config);
// Returns the client that reads the policies, for other parts of the broker. Returns NULL if it is
// not connected, or other brokers do not know its login.
struct client *broker_policy_events_client(const struct broker_policy_events *events);
struct topic_policies *broker_policy_events_of(const struct broker_policy_events *events);
// Called when the broker serves clients at this URL. `url_tls` is NULL without TLS.
void broker_policy_events_start(struct broker_policy_events *events, const char *url,
                                const char *url_tls);
// The next functions accept NULL.
void broker_policy_events_close(struct broker_policy_events *events, struct rt_loop *loop,
                                struct rt_task *closed);
void broker_policy_events_free(struct broker_policy_events *events);

#endif
