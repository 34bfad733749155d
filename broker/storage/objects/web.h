// What the drivers for HTTP stores share: a try is one HTTP request with credentials. A dialect
// (s3.c, azure.c) writes the request and reads the answer.
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_WEB_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_WEB_H

#include "broker/storage/objects/credentials.h"
#include "broker/storage/objects/store.h"
#include "broker/storage/objects/xml.h"
#include "runtime/work.h"

enum { WEB_HEADERS_MAX = 64 };

// The state of an HTTP store.
struct web_store {
    struct credentials *credentials;
    char *endpoint;  // without a slash at its end
    char *url;       // of the bucket, likewise
    char *region;    // to sign for; NULL: the store has none
    bool bucket_in_host;
    unsigned moves;  // how often endpoint or region have changed
    const struct web_dialect *dialect;
};

struct web_try {
    struct rt_fetch fetch;
    struct credentials_wait wait;
    struct object_request *request;
    struct web_store *web;
    struct credential_keys keys;  // copies in the arena
    struct rt_arena arena;
    const char *headers[WEB_HEADERS_MAX];
    const char *code, *message;  // of an error answer; "": none
    struct rt_work work;         // computes body_md5
    const char *body_md5;        // of the request's body, in Base64; NULL: its verb has no body
    unsigned step;               // of a request that needs several, from 0; counted by the dialect
    unsigned sends;              // of all steps
    unsigned moves;              // of the store, when this step was sent
    bool is_fetching, is_canceled, has_renewed;
};

struct web_dialect {
    // Sets method, url, headers and body of try->fetch. Returns false if the request needs no
    // server; its answer is then set.
    bool (*write)(struct web_try *try);
    // Reads a whole answer. Sets the request's answer, or returns an error and sets its `why`. May
    // set *again to send the request once more, at once, after it has changed the store or the
    // step.
    rt_err (*read)(struct web_try *try, bool *again);
};

// How a driver opens its store. Texts are copied.
struct web_options {
    const struct web_dialect *dialect;
    const char *endpoint, *region;  // region NULL: none
    bool bucket_in_host;            // the bucket is a part of the host's name, not of the path
    const struct credential_source *const *sources;
};
// Opens an HTTP store with the bucket and credentials from the settings. Fails with RT_EINVAL if
// the endpoint is not an http or https URL, or the bucket name is invalid.
rt_err web_open(struct object_store *store, const struct object_store_settings *settings,
                const struct web_options *options, struct rt_why *why);
// Sends further requests to this endpoint, and signs them for this region.
void web_set_endpoint(struct object_store *store, const char *endpoint, const char *region);
void web_close(struct object_store *store);
void web_send(struct object_request *request);
void web_cancel(struct object_request *request);

void web_header_add(struct web_try *try, const char *name, const char *value);
const char *web_md5(struct rt_arena *arena, struct rt_bytes body);  // as Content-MD5 has it
// Adds headers with the user metadata of the request, named PREFIX + name.
void web_metadata_headers_add(struct web_try *try, const char *prefix);
// Reads the user metadata from the headers of a response.
void web_metadata_read(struct web_try *try);
// Reads the size of the object and the number of bytes read. Fails with RT_ECORRUPT if the response
// is not what was requested.
rt_err web_content_read(struct web_try *try);

// Maps the code of an error response to an error. A list ends with a NULL code.
struct web_error {
    const char *code;
    rt_err err;
    const char *text;  // NULL: the store's own message
};
// Sets `why` from try->code, try->message and the status.
rt_err web_error_translate(struct web_try *try, const struct web_error *errors);
// Adds an empty entry to a listing's page, which grows to whatever length the store has sent.
struct object_entry *web_entry_add(struct object_answer *answer);
// Checks a listing's page after the reader has finished its document. is_list: the document is a
// listing, and not, say, a proxy's page, which must not pass for an empty list.
rt_err web_page_check(struct web_try *try, const struct xml_reader *reader, bool is_list);
// Returns the body without the byte order mark that some servers send first.
struct rt_bytes web_document(const struct rt_fetch *fetch);

#endif
