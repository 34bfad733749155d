// The name by which a consumer tells brokers of Geminga where it copies messages before it
// acknowledges them. See docs/failover.md#moved-messages.
#ifndef GEMINGA_PROTO_PULSAR_MOVE_NAMES_H
#define GEMINGA_PROTO_PULSAR_MOVE_NAMES_H

// The key of a property of SUBSCRIBE, or the start of several. The value is a topic.
#define PROTO_PULSAR_MOVES_TO "geminga.movesTo"

#endif
