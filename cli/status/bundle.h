// `geminga doctor --bundle`: one archive of facts for a support request.
//
// It contains no log line, environment variable, local file or body of an HTTP error. All answers
// of servers pass through bundle_mask_json() or bundle_mask_metrics().
#ifndef GEMINGA_CLI_STATUS_BUNDLE_H
#define GEMINGA_CLI_STATUS_BUNDLE_H

#include "runtime/bytes.h"
#include "runtime/json/json.h"

struct admin_access;

struct bundle_request {
    const char *path;
    const char *servers;  // HTTP addresses of bookies and metadata servers, behind commas
    const struct admin_access *access;
    int (*examine)(const void *argument);  // prints the facts about this computer
    const void *argument;
};

// Returns an exit status: CLI_OK if the archive is written, even if parts are missing. The process
// must have no other thread.
int bundle_write(const struct bundle_request *request);

// Returns a copy without secrets. Servers of Geminga 0.4 show their secrets, and no server masks
// secrets in URLs.
json_t *bundle_mask_json(json_t *value);
void bundle_mask_metrics(struct rt_bytes text, struct rt_buf *out);

// Appends a file in the ustar format of POSIX. `name` has fewer than 100 characters.
void bundle_tar_add(struct rt_buf *tar, const char *name, struct rt_bytes content, uint64_t time_s);
void bundle_tar_end(struct rt_buf *tar);

#endif
