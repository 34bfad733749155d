#include <string.h>

#include "broker/storage/objects/credentials_private.h"
#include "runtime/file.h"
#include "runtime/text_file.h"
#include "runtime/backoff.h"

#define RENEW_BEFORE_MS (5 * 60 * UINT64_C(1000))

static char *text_copy(const char *text) {
    return text && text[0] ? rt_strdup(text) : NULL;
}

struct credentials *credentials_new(struct rt_loop *loop,
                                    const struct credential_source *const *sources,
                                    const struct credential_settings *settings) {
    struct credentials *credentials = RT_NEW(struct credentials);
    credentials->loop = loop;
    credentials->machine = rt_loop_machine(loop);
    credentials->sources = sources;
    credentials->key_id = text_copy(settings->key_id);
    credentials->secret = text_copy(settings->secret);
    credentials->role = text_copy(settings->role);
    credentials->role_session = text_copy(settings->role_session);
    credentials->region = text_copy(settings->region);
    credentials->key_file = text_copy(settings->key_file);
    rt_list_init(&credentials->waiting);
    return credentials;
}

void credential_keys_clear(struct credential_keys *keys) {
    rt_free(keys->key_id);
    rt_free(keys->secret);
    rt_free(keys->token);
    *keys = (struct credential_keys){0};
}

void credentials_free(struct credentials *credentials) {
    credential_keys_clear(&credentials->keys);
    credential_keys_clear(&credentials->found);
    rt_arena_fini(&credentials->arena);
    rt_buf_fini(&credentials->content);
    rt_free(credentials->key_id);
    rt_free(credentials->secret);
    rt_free(credentials->role);
    rt_free(credentials->role_session);
    rt_free(credentials->region);
    rt_free(credentials->key_file);
    rt_free(credentials);
}

const struct credential_keys *credentials_keys(const struct credentials *credentials) {
    return &credentials->keys;
}

static bool is_same(const char *a, const char *b) {
    return a && b ? strcmp(a, b) == 0 : a == b;
}

void credentials_mark_refused(struct credentials *credentials,
                              const struct credential_keys *refused) {
    const struct credential_keys *keys = &credentials->keys;
    if (is_same(keys->key_id, refused->key_id) && is_same(keys->token, refused->token))
        credentials->is_doubted = true;
}

// WAITING

static bool has_key_or_token(const struct credential_keys *keys) {
    return keys->key_id || keys->token;
}

static bool keys_stay_valid_for(const struct credentials *credentials, uint64_t ms) {
    const struct credential_keys *keys = &credentials->keys;
    if (!has_key_or_token(keys) || keys->expires_ms == 0) return has_key_or_token(keys);
    return rt_machine_wall_ns(credentials->machine) / RT_NS_PER_MS + ms < keys->expires_ms;
}

static void search_end(struct credentials *credentials, rt_err err) {
    if (err && keys_stay_valid_for(credentials, 0)) {
        credentials->retry_at_ns =
            rt_loop_now(credentials->loop) + rt_retry_ns(credentials->loop, RT_RETRY_LONG, 1);
        err = RT_OK;  // the old ones are still valid
    }
    credentials->is_looking = credentials->is_doubted = false;
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &credentials->waiting);
    struct rt_why why = credentials->why;
    rt_arena_fini(&credentials->arena);
    while (!rt_list_is_empty(&waiting)) {
        struct credentials_wait *wait =
            rt_container_of(rt_list_pop_front(&waiting), struct credentials_wait, link);
        if (err) wait->why = why;
        wait->ready(wait, err);
    }
}

static void next_source_try(struct credentials *credentials) {
    const struct credential_source *source = credentials->sources[credentials->source];
    if (source) {
        source->look(credentials);
        return;
    }
    struct rt_buf names = {0};
    for (unsigned i = 0; credentials->sources[i]; i++)
        rt_buf_print(&names, "%s%s", i ? ", " : "", credentials->sources[i]->name);
    rt_err err =
        rt_why_set(&credentials->why, RT_EACCESS, "there are no credentials; looked in: %.*s",
                   (int)names.size, (const char *)names.data);
    rt_buf_fini(&names);
    search_end(credentials, err);
}

void credentials_found(struct credentials *credentials, rt_err err) {
    // Does not try the next source, which would give another identity than the profile asks for.
    if (err == RT_ENOTFOUND && credentials->profile)
        err = rt_why_set(&credentials->why, RT_EACCESS, "its source has no credentials");
    if (err == RT_ENOTFOUND) {
        credentials->source++;
        next_source_try(credentials);
        return;
    }
    bool is_given = credentials->source == 0;  // Pulsar assumes no role with keys of the settings
    if (!err && credentials->role_count > 0 && !is_given) {
        credentials_assume_role(credentials, &credentials->roles[--credentials->role_count]);
        return;
    }
    if (!err) {
        credential_keys_clear(&credentials->keys);
        credentials->keys = credentials->found;
        credentials->found = (struct credential_keys){0};
    } else if (credentials->profile) {
        rt_why_prepend(&credentials->why, err, "the profile '%s' of AWS", credentials->profile);
    }
    search_end(credentials, err);
}

static bool needs_lookup(const struct credentials *credentials) {
    if (credentials->is_doubted || !keys_stay_valid_for(credentials, 0)) return true;
    return !keys_stay_valid_for(credentials, RENEW_BEFORE_MS) && !credentials->is_looking &&
           rt_loop_now(credentials->loop) >= credentials->retry_at_ns;
}

void credentials_get(struct credentials *credentials, struct credentials_wait *wait) {
    if (!needs_lookup(credentials)) {
        wait->ready(wait, RT_OK);
        return;
    }
    rt_list_push_back(&credentials->waiting, &wait->link);
    if (credentials->is_looking) return;
    credentials->is_looking = true;
    credentials->source = 0;
    credentials->profile = NULL;
    credentials->roles[0] =
        (struct credential_role){.arn = credentials->role, .session = credentials->role_session};
    credentials->role_count = credentials->role ? 1 : 0;
    credential_keys_clear(&credentials->found);
    next_source_try(credentials);
}

// WHAT SOURCES USE

const char *credentials_environment(const struct credentials *credentials, const char *name) {
    const char *value = rt_machine_environment(credentials->machine, name);
    return value && value[0] ? value : NULL;
}

static void file_read_work(struct rt_work *work) {
    struct credentials *credentials = rt_container_of(work, struct credentials, work);
    credentials->read_err =
        rt_text_file_read_now(credentials->machine, credentials->path, CREDENTIALS_FILE_MAX,
                              &credentials->content, &credentials->why);
}

static void on_file_read(struct rt_work *work) {
    struct credentials *credentials = rt_container_of(work, struct credentials, work);
    credentials->file_read(credentials, credentials->read_err);
}

void credentials_read_file(struct credentials *credentials, const char *path,
                           void (*then)(struct credentials *credentials, rt_err err)) {
    credentials->path = path;
    credentials->file_read = then;
    rt_work_submit(&credentials->work, credentials->loop, file_read_work, on_file_read,
                   "objects.credentials");
}

static void on_http_response(struct rt_fetch *fetch, rt_err err) {
    struct credentials *credentials = rt_container_of(fetch, struct credentials, fetch);
    credentials->why = fetch->why;
    if (!err && fetch->status != 200) {
        bool may_pass = fetch->status == 408 || fetch->status == 429 || fetch->status / 100 == 5;
        err = rt_why_set(&credentials->why, may_pass ? RT_EBUSY : RT_EACCESS,
                         "the answer has status %d", fetch->status);
    }
    credentials->answered(credentials, err);
}

void credentials_send(struct credentials *credentials,
                      void (*then)(struct credentials *credentials, rt_err err)) {
    credentials->answered = then;
    credentials->fetch.headers = credentials->headers;
    credentials->fetch.done = on_http_response;
    rt_fetch_start(&credentials->fetch, credentials->loop);
}
