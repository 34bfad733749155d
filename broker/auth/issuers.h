// The keys of the allowed issuers. Private to broker/auth.
//
// The first loop fetches them, and posts each result to all loops, which keep a copy. So a key that
// one loop knows is known to all, and checking a token needs no other loop.
//
// Keys are fetched at the start, when they are old, and when a token names an unknown one. One
// fetch for each issuer is under way at most. Tokens cause one in
// openIDKeyIdCacheMissRefreshSeconds at most, and one a second while the issuer fails. A failure
// removes no key.
#ifndef GEMINGA_BROKER_AUTH_ISSUERS_H
#define GEMINGA_BROKER_AUTH_ISSUERS_H

#include "broker/auth/key_set.h"
#include "broker/auth/key_wait.h"
#include "broker/config/config.h"

struct issuers;

// `config` is borrowed. `kubernetes_url` is NULL without a fallback.
struct issuers *issuers_new(struct rt_machine *machine, const struct broker_openid_config *config,
                            const char *kubernetes_url);
// Start and stop run on the first loop. No client may be waiting for keys when the stop begins.
void issuers_start(struct issuers *self);
void issuers_stop(struct issuers *self, struct rt_task *stopped);
void issuers_free(struct issuers *self);  // It was not started, or it has stopped.

// The next functions run on any loop. `id` is that of the key, as in key_set.h.

// Returns whether the issuer is allowed, or may turn out to be the Kubernetes issuer.
bool issuers_may_allow(const struct issuers *issuers, const char *issuer);
// Finds the keys of an issuer that issuers_may_allow accepts. They are valid until the end of the
// callback. Fails with RT_EAGAIN if the key is unknown and `has_waited` is not set, RT_ENOTFOUND if
// the issuer has no such key, and RT_EUNREACHABLE if it could not be asked.
rt_err issuers_find_keys(const struct issuers *issuers, const char *issuer, const char *id,
                         bool has_waited, const struct key_set **keys);
// Waits until the issuer's keys have been fetched. `done` is called once, in a later turn and after
// 8 s at the latest. `issuer` may be NULL.
void issuers_await(struct issuers *self, const char *issuer, const char *id,
                   struct broker_key_wait *wait, broker_key_wait_fn *done);

#endif
