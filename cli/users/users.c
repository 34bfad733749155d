#include "cli/users/users.h"

#include <stdio.h>

#include "cli/shared/pulsar_run.h"

int users_run(const struct cli_call *call, size_t words_min, size_t words_max,
              int (*action)(struct users_run *run)) {
    struct users_run run = {.word_count = 0};
    const char *name = rt_arena_print(&run.arena, "users %s", call->command->name);
    run.words = rt_arena_zero(&run.arena, (size_t)call->argc + 1, sizeof(*run.words));
    int status = pulsar_config_load(call, name, &run.flags, run.words, &run.word_count);
    bool is_loaded = status == CLI_OK;
    if (is_loaded && (run.word_count < words_min || run.word_count > words_max)) {
        pulsar_complain(name, "expected %s; --help says more", call->command->usage);
        status = CLI_USAGE;
    }
    if (!status) status = admin_session_open(&run.session, name, &run.flags.access);
    if (!status) {
        status = action(&run);
        admin_session_close(&run.session);
    }
    if (is_loaded) rt_config_fini(call->command->options, &run.flags);
    rt_arena_fini(&run.arena);
    return status;
}

const char *users_encode(struct rt_arena *arena, const char *text) {
    char *encoded = rt_arena_zero(arena, 3 * strlen(text) + 1, 1), *at = encoded;
    for (; *text; text++) {
        char lower = (char)(*text | 32);
        bool is_plain = (lower >= 'a' && lower <= 'z') || strchr("0123456789-_.", *text);
        at += is_plain ? snprintf(at, 2, "%c", *text) : snprintf(at, 4, "%%%02X", (uint8_t)*text);
    }
    return encoded;
}

const char *users_space_path(struct admin_session *session, struct rt_arena *arena,
                             const char *space, const char *last) {
    const char *slash = strchr(space, '/');
    if (!slash || slash == space || !slash[1] || strchr(slash + 1, '/')) {
        pulsar_complain(session->command, "a namespace is TENANT/NAMESPACE, not '%s'", space);
        return NULL;
    }
    const char *tenant = rt_arena_text(arena, RT_BYTES(space, (size_t)(slash - space)));
    return rt_arena_print(arena, "namespaces/%s/%s/%s", users_encode(arena, tenant),
                          users_encode(arena, slash + 1), last);
}

json_t *users_send(struct admin_session *session, const char *method, const char *path,
                   json_t *body) {
    struct rt_buf text = {0};
    if (!body) {
        pulsar_complain(session->command, "an argument is not text in UTF-8");
        return NULL;
    }
    rt_json_print(body, &text);
    json_decref(body);
    json_t *answer = admin_fetch(session, method, path, rt_buf_bytes(&text), ADMIN_ANSWER_EMPTY);
    rt_buf_fini(&text);
    return answer;
}

json_t *users_list(struct admin_session *session, struct rt_arena *arena, const char *path,
                   const char *member, const char *key) {
    json_t *all = json_array(), *page = NULL;
    for (const char *after = ""; after;) {
        page = admin_get(session, rt_arena_print(arena, "%slimit=1000%s", path, after), true);
        const char *next = json_string_value(json_object_get(page, "next"));
        after = next ? rt_arena_print(arena, "&after=%s", users_encode(arena, next)) : NULL;
        json_array_extend(all, json_object_get(page, member));
        json_decref(page);
    }
    json_t *sorted = page ? admin_sorted(all, NULL, key, key) : NULL;
    json_decref(all);
    return sorted;
}
