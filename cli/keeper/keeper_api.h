// Calls to the API of Kubernetes with the service account of the pod, and to the HTTP ports of
// metadata servers. Calls block.
#ifndef GEMINGA_CLI_KEEPER_KEEPER_API_H
#define GEMINGA_CLI_KEEPER_KEEPER_API_H

#include <jansson.h>

#include "cli/shared/http_fetch.h"

#define KEEPER_ACCOUNT_DIR "/var/run/secrets/kubernetes.io/serviceaccount"

struct keeper_api {
    struct rt_machine *machine;
    char url[RT_HTTP_ADDRESS_SIZE];
    char token_file[RT_HTTP_ADDRESS_SIZE], ca_file[RT_HTTP_ADDRESS_SIZE];
    struct rt_tls tls;
};

// `folder` has the files token and ca.crt. `server` is host:port; "": that of the cluster in which
// this pod runs.
rt_err keeper_api_init(struct keeper_api *api, struct rt_machine *machine, const char *server,
                       const char *folder, const char *const *environment, struct rt_why *why);

#define KEEPER_APPLY "APPLY"  // as a method: PATCH with server-side apply

// `body` may be NULL and is released; it is sent as a merge patch. With RT_OK the caller releases
// *answer. Fails with RT_ENOTFOUND, RT_EACCESS, RT_EAGAIN if the object has changed meanwhile, or
// RT_EREFUSED with the API's reason in `why`. Any other error means that there was no usable
// response.
rt_err keeper_api_call(struct keeper_api *api, const char *method, const char *path, json_t *body,
                       json_t **answer, struct rt_why *why);

// Stores `data` in the secret unless the secret has data already. Releases `data`. On RT_OK, *kept
// is the secret's current data, which the caller releases. Values are in Base64.
rt_err keeper_secret_fill(struct keeper_api *api, const char *space, const char *name, json_t *data,
                          json_t **kept, struct rt_why *why);

// Sends a request to a metadata server at host:port, with the token in `token_file`, or none if
// that is "". `status` gets the HTTP status.
rt_err keeper_metadata_call(struct keeper_api *api, const char *server, const char *token_file,
                            const char *method, const char *path, int *status, json_t **answer,
                            struct rt_why *why);

#endif
