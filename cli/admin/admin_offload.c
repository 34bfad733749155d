// `geminga admin topics offload`, and waiting for the end of offloads and compactions.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/machine.h"
#include "cli/shared/pulsar_run.h"

// Finds the first message that stays on the bookies, as pulsar-admin does: the newest ledgers that
// together have at most `size` bytes stay. Returns false if that is the whole topic.
static bool offload_boundary_find(const json_t *stats, int64_t size, struct rt_buf *before) {
    const json_t *ledgers = json_object_get(stats, "ledgers");
    int64_t first = -1, sum = 0;
    for (size_t i = json_array_size(ledgers); i-- > 0;) {
        const json_t *ledger = json_array_get(ledgers, i);
        bool is_open = i + 1 == json_array_size(ledgers);
        const json_t *own = json_object_get(ledger, "size");
        sum += json_integer_value(is_open ? json_object_get(stats, "currentLedgerSize") : own);
        if (first < 0) first = json_integer_value(json_object_get(ledger, "ledgerId"));
        if (sum > size) {
            rt_buf_print(before, "%" JSON_INTEGER_FORMAT ":0", (json_int_t)first);
            return true;
        }
        first = json_integer_value(json_object_get(ledger, "ledgerId"));
    }
    return false;
}

static bool stats_read(struct admin_session *session, struct admin_words *words, int64_t *size,
                       json_t **stats) {
    struct rt_buf path = {0}, text = {0};
    struct rt_why why = {{0}};
    rt_err err = admin_words_fill("{topic}/internalStats", words, 0, &path, &why);
    if (!err) err = admin_words_fill("{size-threshold|bytes}", words, 0, &text, &why);
    rt_buf_append(&path, RT_BYTES("", 1));
    rt_buf_append(&text, RT_BYTES("", 1));
    *size = strtoll((const char *)text.data, NULL, 10);
    if (err) pulsar_complain(session->command, "%s", why.text);
    if (!err) *stats = admin_fetch(session, "GET", (const char *)path.data, RT_BYTES("", 0), 0);
    rt_buf_fini(&path);
    rt_buf_fini(&text);
    return *stats != NULL;
}

bool admin_offload_boundary_resolve(struct admin_session *session, struct admin_words *words,
                                    struct rt_buf *before, int *status) {
    struct admin_word *word = admin_words_find(words, "before");
    json_t *stats = NULL;
    int64_t size = 0;
    if (!word || !rt_bytes_equal(word->value, RT_BYTES_LITERAL("latest"))) return true;
    if (!stats_read(session, words, &size, &stats)) return false;
    bool is_found = offload_boundary_find(stats, size, before);
    json_decref(stats);
    *status = CLI_OK;
    if (!is_found) puts("Nothing to offload");
    word->value = rt_buf_bytes(before);
    return is_found;
}

bool admin_completion_await(struct admin_session *session, struct admin_words *words,
                            const char *path) {
    bool waits = admin_words_has(words, "wait-complete");
    while (waits && strstr(session->body, "\"RUNNING\"")) {
        cli_pause_now(session->machine, 1000);
        if (!admin_ask(session, "GET", path, RT_BYTES("", 0))) return false;
    }
    return true;
}
