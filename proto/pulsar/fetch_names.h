// The names by which brokers of Geminga know a fetch in Pulsar's commands. See
// docs/protocols/pulsar-wire-behaviour.md, 9.3.
#ifndef GEMINGA_PROTO_PULSAR_FETCH_NAMES_H
#define GEMINGA_PROTO_PULSAR_FETCH_NAMES_H

#include <stdint.h>

// Marks a fetch: the key of a property in SUBSCRIBE, and the name of the schema in SUCCESS.
#define PROTO_PULSAR_FETCH "geminga.fetch"
// The ledger id that marks the MESSAGE with the fetch's summary.
#define PROTO_PULSAR_FETCH_SUMMARY UINT64_MAX

#endif
