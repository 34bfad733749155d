// Requests to the routes of a pair of clusters (broker/standby/README.md), with the token of
// --standby-key-file. They block, follow no redirect and send no credentials of a user.
#ifndef GEMINGA_CLI_REGION_PAIR_CALL_H
#define GEMINGA_CLI_REGION_PAIR_CALL_H

#include "cli/region/region.h"

struct pair_call {
    const char *url;    // of an admin API; NULL: --url
    const char *route;  // below /admin/v2/standby/, with its query
    bool is_post;
    struct rt_bytes body;
    uint64_t silence_ms;  // 0: --request-timeout, which is also the upper limit
    // ---- The result.
    int status;     // 0: no answer, or a success from a server that does not prove the key
    json_t *value;  // the JSON of a success; otherwise NULL
    struct http_answer answer;  // has the body
    char why[2 * RT_WHY_SIZE];  // of a failure, with the URL
};

// Reads the key into `run->tokens`. Returns an exit status; unless it is CLI_OK, an error was
// printed.
int pair_key_load(struct region_run *run);

// Returns whether the status is 200, and prints nothing. A call may be sent again, which frees its
// last result.
bool pair_call_send(struct region_run *run, struct pair_call *call);
void pair_call_fini(struct pair_call *call);
// Whether a later attempt may succeed.
static inline bool pair_call_may_recover(const struct pair_call *call) {
    return call->status == 0 || call->status >= 500;
}
int pair_call_complain(const struct region_run *run, const struct pair_call *call);  // CLI_FAILED

// A `GET status` that waits only briefly for its answer. `url` may be NULL.
struct pair_call pair_status_call(const char *url);
// Like pair_call_send, but waits some seconds for the election of a leading broker.
bool pair_call_send_retrying(struct region_run *run, struct pair_call *call);

uint64_t pair_now_ms(const struct region_run *run);
void pair_pause(const struct region_run *run);  // between two attempts

#endif
