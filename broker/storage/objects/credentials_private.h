// Shared by credentials.c (validity, waiting, roles), credentials_local.c (settings,
// environment), credentials_profile.c (the files of AWS) and credentials_role.c (web services).
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_CREDENTIALS_PRIVATE_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_CREDENTIALS_PRIVATE_H

#include "broker/storage/objects/credentials.h"
#include "runtime/arena.h"
#include "runtime/work.h"

enum { CREDENTIALS_HEADERS_MAX = 4, CREDENTIALS_ROLES_MAX = 8, CREDENTIALS_FILE_MAX = 1 << 20 };

struct credential_role {
    const char *arn, *session, *external_id;  // the last two may be NULL
};

struct credentials {
    struct rt_loop *loop;
    struct rt_machine *machine;
    const struct credential_source *const *sources;
    char *key_id, *secret, *role, *role_session, *region, *key_file;  // the settings; NULL: not set
    struct credential_keys keys;
    bool is_looking;
    bool is_doubted;       // the store has refused `keys`
    uint64_t retry_at_ns;  // after a lookup has failed, valid keys are not renewed before
    struct rt_list waiting;
    // The lookup in progress
    unsigned source;
    struct credential_keys found;
    struct credential_role roles[CREDENTIALS_ROLES_MAX];  // to assume with `found`, the last first
    unsigned role_count;
    const char *profile;              // that the credentials have to come from; NULL: none
    const char *config_text;          // of ~/.aws/config
    const char *instance_token;       // NULL: the metadata service is asked without one
    struct credential_role web_role;  // that a web identity is exchanged for
    struct rt_why why;
    struct rt_arena arena;
    struct rt_fetch fetch;
    const char *headers[CREDENTIALS_HEADERS_MAX];
    void (*answered)(struct credentials *credentials, rt_err err);
    struct rt_work work;
    const char *path;  // of a file to read
    struct rt_buf content;
    rt_err read_err;
    void (*file_read)(struct credentials *credentials, rt_err err);
};

// Ends the lookup in one source: with RT_OK if `found` is set, RT_ENOTFOUND if the source is not in
// use here, or else an error, with `why` set, that ends the search.
void credentials_found(struct credentials *credentials, rt_err err);

const char *credentials_environment(const struct credentials *credentials, const char *name);
// Reads a file into `content` on a worker, then calls `then`. `path` is borrowed until then.
void credentials_read_file(struct credentials *credentials, const char *path,
                           void (*then)(struct credentials *credentials, rt_err err));
// Sends `fetch`, whose fields the caller has set, and calls `then`. Answers other than 200 are
// errors: RT_EBUSY if they are worth a retry, else RT_EACCESS.
void credentials_send(struct credentials *credentials,
                      void (*then)(struct credentials *credentials, rt_err err));
// Assumes a role with the keys in `found`, which it replaces.
void credentials_assume_role(struct credentials *credentials, const struct credential_role *role);
// Exchanges the token in a file for the credentials of a role. Texts are borrowed until the end.
void credentials_assume_web_role(struct credentials *credentials, const char *path,
                                 const struct credential_role *role);

void credential_keys_clear(struct credential_keys *keys);

extern const struct credential_source credential_source_environment, credential_source_profile,
    credential_source_web_identity, credential_source_container, credential_source_instance,
    credential_source_google_account, credential_source_google_instance;

#endif
