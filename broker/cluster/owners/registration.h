// Addresses of a broker, in the two formats of the metadata: in the ownership record of a bundle
// (NamespaceEphemeralData), and in the broker's registration with its load report (LocalBrokerData
// of the modular load manager). See docs/protocols/pulsar-broker.md, 2.3 and 2.4. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_REGISTRATION_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_REGISTRATION_H

#include "broker/cluster/placement/cluster.h"
#include "broker/config/listeners.h"
#include "runtime/arena.h"
#include "runtime/json/json.h"

struct broker_urls {  // "": none
    const char *service, *service_tls, *web, *web_tls;
};

struct broker_registration {
    const char *id;  // "host:8080"
    struct broker_urls urls;
    struct broker_listeners listeners;
    // The broker's protocols besides Pulsar's; may be NULL. The map `protocols` of the registration
    // has their addresses under NAME and NAME+tls.
    const struct broker_address *protocols;
    // The wall-clock time in ms since which this broker is the only user of the metadata, or 0 if
    // there may be others.
    int64_t alone_since_ms;
};

struct broker_load {
    const char *version;
    uint64_t began_ms, now_ms;              // wall clock
    const struct broker_load_usage *usage;  // BROKER_LOAD_RESOURCES items
    const char *const *bundles;             // names of the bundles that the broker owns
    const struct broker_load_stats *stats;  // of these bundles
    size_t bundle_count;
    double pinned;  // work per second that is in no bundle
};

void broker_registration_print_owner(const struct broker_registration *registration,
                                     struct rt_buf *record);  // ownership record
void broker_registration_print_report(const struct broker_registration *registration,
                                      const struct broker_load *load, struct rt_buf *record);

// Appends the registration for Pulsar's extensible load manager (BrokerLookupData), which has no
// load report.
void broker_registration_print_lookup(const struct broker_registration *registration,
                                      const char *version, uint64_t began_ms,
                                      struct rt_buf *record);

// Reads the addresses from a record of either format; texts live in the arena. If `listener` is not
// "", the client addresses are those of that advertised listener; returns false if the broker does
// not have it.
bool broker_urls_read(const json_t *record, const char *listener, struct rt_arena *arena,
                      struct broker_urls *urls);
// Replaces the client addresses by those of a protocol in a registration. Returns false if the
// broker does not have it.
bool broker_urls_read_protocol(const json_t *registration, const char *protocol,
                               struct rt_arena *arena, struct broker_urls *urls);
// Whether two records of either format have the same address for Pulsar's clients.
bool broker_records_are_of_same_broker(const json_t *record, const json_t *other);
// Like broker_urls_read, for clients that are redirected without a lookup. Returns false if the
// broker has advertised listeners, since only a lookup tells which listener a client uses.
bool broker_urls_read_if_unambiguous(const json_t *record, struct rt_arena *arena,
                                     struct broker_urls *urls);
// Copies the addresses for clients; the web addresses are "" then.
struct broker_urls broker_urls_copy(const struct broker_urls *urls, struct rt_arena *arena);
// Returns whether a record was left behind by a former process of this broker. This is certain if
// the record has this broker's address, or if no other broker uses the metadata and the record is
// older than this process. `made_ms` is the record's creation time.
bool broker_registration_has_left(const struct broker_registration *registration,
                                  const struct broker_urls *urls, int64_t made_ms);

#endif
