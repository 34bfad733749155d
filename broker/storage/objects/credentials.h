// Credentials of an object store: found in the settings, the environment, the shared file or with a
// role of the pod or instance, and renewed before they expire.
//
// Loop: the one given. Credentials never appear in logs and errors.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_CREDENTIALS_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_CREDENTIALS_H

#include "runtime/fetch.h"

struct credentials;

// Either a key with its secret, and for temporary ones a token; or a token alone, which is sent as
// "Authorization: Bearer".
struct credential_keys {
    char *key_id, *secret, *token;
    uint64_t expires_ms;  // since 1970; 0: never
};

// A place to look for credentials. Sources are asked in order until one has some.
struct credential_source {
    const char *name;  // for errors: "the environment"
    // Calls credentials_found, now or later.
    void (*look)(struct credentials *credentials);
};

// Copied. All may be NULL.
struct credential_settings {
    const char *key_id, *secret;
    const char *role, *role_session;  // to assume with credentials that are not in the settings
    const char *region;
    const char *key_file;  // of a service account of Google
};

struct credentials *credentials_new(struct rt_loop *loop,
                                    const struct credential_source *const *sources,
                                    const struct credential_settings *settings);
// No request may be waiting, unless it was already notified.
void credentials_free(struct credentials *credentials);

// `ready` runs in this call if valid credentials are known, else later. While still valid
// credentials are renewed, only one request waits for the renewal.
struct credentials_wait {
    void (*ready)(struct credentials_wait *wait, rt_err err);
    struct rt_why why;
    struct rt_list link;
};
void credentials_get(struct credentials *credentials, struct credentials_wait *wait);
// Returns the credentials that were found. Call it in `ready`; the result is valid until the next
// turn.
const struct credential_keys *credentials_keys(const struct credentials *credentials);
// Reports that the store refused these keys. Unless they were replaced since, the next request
// looks for new ones, and reuses these if it finds none.
void credentials_mark_refused(struct credentials *credentials,
                              const struct credential_keys *refused);

// SOURCES: NULL-terminated lists, in the order of the AWS libraries and of Pulsar.
extern const struct credential_source *const credential_sources_aws[];
extern const struct credential_source *const credential_sources_s3[];  // never asks an instance
extern const struct credential_source *const credential_sources_azure[];
extern const struct credential_source *const credential_sources_google[];
extern const struct credential_source *const credential_sources_aliyun[];

#endif
