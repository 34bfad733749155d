// The two documents of an issuer: its discovery document (OpenID Connect Discovery 1.0, 3) and its
// set of keys (RFC 7517, 5). Pure; private to broker/auth.
#ifndef GEMINGA_BROKER_AUTH_KEY_SET_H
#define GEMINGA_BROKER_AUTH_KEY_SET_H

#include "broker/auth/jwt.h"

enum {
    KEY_SET_KEYS_MAX = 128,
    KEY_SET_DOCUMENT_SIZE_MAX = 512 << 10,  // The limit holds for each of the two documents.
    KEY_SET_URL_SIZE_MAX = 2048
};

// Whether keys may be fetched from this URL. Such a URL is also safe in a line of the log.
bool key_set_url_is_valid(struct rt_bytes url, bool requires_https);

// A parsed discovery document. The texts are in the arena. Each is NULL if the document lacks it or
// has no valid URL there; only the Kubernetes issuer may be a name that is not a URL.
struct issuer_discovery {
    const char *issuer, *keys_url;
};
struct issuer_discovery key_set_discovery_parse(struct rt_bytes document, bool requires_https,
                                                struct rt_arena *arena);

// A zeroed struct is an empty set.
struct key_set {
    struct set_key *keys;
    size_t count;
};
// Parses a key set, and skips keys that cannot sign tokens. Fails with RT_EPROTO, leaving the set
// empty, if all keys are skipped or there are too many. An empty list of keys is valid.
rt_err key_set_parse(struct key_set *set, struct rt_bytes document, struct rt_why *why);
void key_set_fini(struct key_set *set);

// Returns whether the set has the key. `id` is NULL for a token that names no key, which matches
// only a set with a single key.
bool key_set_has(const struct key_set *set, const char *id);
// Whether the algorithm is one of RS256, RS384, RS512, ES256, ES384 and ES512.
bool key_set_allows(const char *algorithm);
// Whether the key with this id has signed the token, with an algorithm that fits the key.
bool key_set_verify(const struct key_set *set, const char *id, const struct jwt *jwt);

#endif
