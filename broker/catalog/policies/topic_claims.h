// A tenant's limit of topics. Persistent topics count, each partition as one; system topics do not.
// broker/service/tenants counts them, and keeps the result in a quota of the tenant's account.
//
// Loop: any.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_TOPIC_CLAIMS_H
#define GEMINGA_BROKER_CATALOG_POLICIES_TOPIC_CLAIMS_H

#include "broker/names/topic.h"
#include "runtime/loop.h"

// Whether a new topic of this name needs a claim.
bool broker_tenant_has_topic_limit(struct rt_loop *loop, const struct broker_name *name);

// Fails with RT_EACCESS if a measurement that began after the claim has found no capacity, and with
// RT_EAGAIN if no measurement has decided in time or the broker stops. `why` is a static text for
// the client.
typedef void broker_topics_claimed_fn(void *owner, rt_err err, const char *why);
extern const char broker_tenant_has_no_topics[];  // the text of RT_EACCESS
// Reserves quota for topics that the caller is about to create. An unused claim expires by itself.
// `done` is called in a later turn, within seconds, and soon after `*is_stopping` is set.
void broker_tenant_claim_topics(struct rt_loop *loop, struct rt_bytes tenant, uint32_t count,
                                const bool *is_stopping, void *owner,
                                broker_topics_claimed_fn *done);

#endif
