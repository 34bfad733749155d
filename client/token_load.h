// Gets a token once: from a file, or from an issuer of OAuth2. Private to client/.
//
//   file:    read it
//   OAuth2:  read the key file, if any --> discovery, unless the endpoint is known --> POST
#ifndef GEMINGA_CLIENT_TOKEN_LOAD_H
#define GEMINGA_CLIENT_TOKEN_LOAD_H

#include "client/oauth2_protocol.h"
#include "runtime/http/http_client.h"
#include "runtime/work.h"

// The owner zeroes the struct and sets the members through `done`. A load may be started again
// after `done` has run.
struct token_load {
    struct rt_loop *loop;
    const char *path;  // The file with the token; NULL: `oauth2` counts.
    const struct oauth2_settings *oauth2;
    // Runs in a later turn. `err` is RT_EACCESS if a file is invalid, or the issuer refuses the
    // client.
    void (*done)(struct token_load *load, rt_err err);
    // The results are valid until the next start. A token of a file has no lifetime.
    struct oauth2_token token;
    struct rt_why why;
    // Private
    char *endpoint;
    struct rt_arena arena;
    struct rt_buf file;
    rt_err file_err;
    struct rt_work work;
    struct rt_http_client http;
    bool is_requesting, is_canceled;
};

void token_load_start(struct token_load *load);
void token_load_cancel(struct token_load *load);  // `done` follows soon, with any result
void token_load_fini(struct token_load *load);

#endif
