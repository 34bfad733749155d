// Fetches the keys of one issuer once. Private to broker/auth.
//
//   a listed issuer:                     its discovery --> its keys
//   KUBERNETES_DISCOVER_TRUSTED_ISSUER:  discovery of the API server --> its discovery --> its keys
//   KUBERNETES_DISCOVER_PUBLIC_KEYS:     discovery of the API server --> keys of the API server
//
// Only the API server gets the pod's token, which is read for each load. No URL comes from a
// client's token, and no redirect is followed.
#ifndef GEMINGA_BROKER_AUTH_ISSUER_LOAD_H
#define GEMINGA_BROKER_AUTH_ISSUER_LOAD_H

#include "broker/config/config.h"
#include "runtime/fetch.h"
#include "runtime/work.h"

// The owner zeroes the struct and sets the members from `loop` to `done`. A load may be started
// again after `done`.
struct issuer_load {
    struct rt_loop *loop;
    const struct broker_openid_config *config;
    const char *kubernetes_url;  // It is borrowed, and NULL for a listed issuer.
    char *issuer;                // The load owns it. That of Kubernetes is NULL until it was found.
    void (*done)(struct issuer_load *load, rt_err err);  // It runs in a later turn.
    // The results are valid while `done` runs.
    struct rt_bytes keys;  // It is the answer as it came.
    struct rt_why why;
    // Private
    char *keys_url;
    struct rt_arena arena;
    struct rt_fetch fetch;
    const char *headers[2];
    void (*next)(struct issuer_load *load, struct rt_bytes answer);
    struct rt_work work;
    struct rt_buf token;
    rt_err token_err;
    bool is_fetching, is_canceled, rediscovers;
};

// Unless `rediscovers` is set, the address of the keys from an earlier load is used.
void issuer_load_start(struct issuer_load *load, bool rediscovers);
void issuer_load_cancel(struct issuer_load *load);  // `done` follows soon, with any result
void issuer_load_fini(struct issuer_load *load);

#endif
