// The bundles of a namespace: ranges of topic hashes that are assigned to brokers. Their boundaries
// are in the local policies (/admin/local-policies) or, if those do not exist yet, in the
// namespace's record. See docs/protocols/pulsar-broker.md, 16.1 and 16.5.
#ifndef GEMINGA_BROKER_HTTP_CALL_BUNDLE_LIST_H
#define GEMINGA_BROKER_HTTP_CALL_BUNDLE_LIST_H

#include "broker/cluster/owners/bundles.h"
#include "broker/http/call/call.h"

// Reads the bundles of :tenant and :namespace into call->body. Fails with RT_ENOTFOUND if the
// namespace does not exist.
void admin_bundles_read(struct admin_call *call, admin_step *next);
void admin_bundles_read_of(struct admin_call *call, struct rt_bytes space, admin_step *next);
// Reads :bundle from the path, after admin_bundles_read. Returns false after refusing the call if
// the namespace does not have this bundle.
bool admin_bundle_parse(struct admin_call *call, struct broker_range *range);
// Whether the namespace has a bundle with exactly this range.
bool admin_has_bundle(const json_t *bundles, const struct broker_range *range);

#endif
