// The commands of `geminga admin kafka` that print tables.
#include <stdio.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"

enum { COLUMNS_MAX = 6, TABLES_MAX = 3 };

struct table {
    const char *member;  // the answer's list; "": the answer is the only row; NULL: no table
    const char *headings[COLUMNS_MAX + 1], *keys[COLUMNS_MAX + 1];
};

static const struct page {
    const char *command;
    struct table tables[TABLES_MAX];
} pages[] = {
    {"list-groups", {{"groups", {"GROUP", "TYPE", "STATE"}, {"name", "type", "state"}}}},
    {"describe-group",
     {{"", {"GROUP", "TYPE", "STATE", "LAG"}, {"name", "type", "state", "lag"}},
      {"partitions",
       {"TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER"},
       {"topic", "partition", "offset", "endOffset", "lag", "memberId"}},
      {"members",
       {"CLIENT", "HOST", "PARTITIONS", "MEMBER"},
       {"clientId", "host", "partitions", "memberId"}}}},
    {"reset-offsets",
     {{"partitions",
       {"TOPIC", "PARTITION", "START", "END", "OLD OFFSET", "NEW OFFSET"},
       {"topic", "partition", "startOffset", "endOffset", "offset", "newOffset"}}}},
    {"get-offsets",
     {{"partitions", {"PARTITION", "START", "END"}, {"partition", "startOffset", "endOffset"}}}},
    {"get-configs", {{"configs", {"NAME", "VALUE", "SOURCE"}, {"name", "value", "source"}}}},
};

static void page_print(const char *command, json_t *answer) {
    const struct page *page = pages;
    while (strcmp(page->command, command) != 0) page++;
    for (size_t i = 0; i < TABLES_MAX && page->tables[i].member; i++) {
        const struct table *table = &page->tables[i];
        json_t *rows = *table->member ? json_incref(json_object_get(answer, table->member))
                                      : json_pack("[O]", answer);
        if (i && json_array_size(rows)) printf("\n");
        if (!i || json_array_size(rows)) admin_table_print(table->headings, table->keys, rows);
        json_decref(rows);
    }
}

// Reports partitions whose end is unknown. Returns CLI_FAILED if there are any, so that an
// incomplete lag is not mistaken for a small one.
static int incomplete_answer_report(const struct admin_session *session, const json_t *answer) {
    const json_t *rows = json_object_get(answer, "partitions");
    size_t failed = 0;
    for (size_t i = 0; i < json_array_size(rows); i++)
        failed += json_object_get(json_array_get(rows, i), "error") != NULL;
    if (failed)
        pulsar_complain(session->command, "partitions whose end is not known now: %zu", failed);
    if (json_is_false(json_object_get(answer, "complete")))
        pulsar_complain(session->command, "the group is too large to show all its members");
    if (json_is_true(json_object_get(answer, "dryRun")))
        pulsar_complain(session->command, "nothing was changed; --execute resets the offsets");
    return failed ? CLI_FAILED : CLI_OK;
}

static int answer_print(struct admin_session *session, struct admin_words *words,
                        const char *method, const char *form) {
    json_t *answer;
    int status = admin_fetch_form(session, method, form, words, RT_BYTES("", 0), &answer);
    if (status) return status;
    if (admin_words_has(words, "json"))
        admin_value_print(answer);
    else
        page_print(words->verb->name, answer);
    fflush(stdout);
    status = incomplete_answer_report(session, answer);
    json_decref(answer);
    return status;
}

int admin_kafka_show(struct admin_session *session, struct admin_words *words) {
    return answer_print(session, words, "GET", words->verb->body);
}

int admin_kafka_reset(struct admin_session *session, struct admin_words *words) {
    static const struct {
        const char *flag, *query;
        bool is_bare;
    } targets[] = {{"to-earliest", "earliest", true},
                   {"to-latest", "latest", true},
                   {"to-offset", "offset&value={to-offset|number}", false},
                   {"to-datetime", "time&value={to-datetime|time}", false},
                   {"shift-by", "shift&value={shift-by|number}", false}};
    bool executes = admin_words_has(words, "execute");
    const char *query = NULL;
    size_t given = 0;
    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++) {
        if (targets[i].is_bare ? !admin_words_has(words, targets[i].flag)
                               : !admin_words_find(words, targets[i].flag)->is_given)
            continue;
        query = targets[i].query;
        given++;
    }
    const struct admin_word *topic = admin_words_find(words, "topic");
    const char *fault = NULL;
    if (given != 1)
        fault = "give one of --to-earliest, --to-latest, --to-offset, --to-datetime and --shift-by";
    else if (executes && admin_words_has(words, "dry-run"))
        fault = "give either --dry-run or --execute";
    else if (admin_words_has(words, "all-topics") == (topic->value.size > 0))
        fault = "give either --topic or --all-topics";
    if (fault) {
        pulsar_complain(session->command, "%s", fault);
        return CLI_USAGE;
    }
    struct rt_buf form = {0};
    rt_buf_print(&form, "%s&dry-run=%s&to=%s%c", words->verb->body, executes ? "false" : "true",
                 query, 0);
    int status = answer_print(session, words, "POST", (const char *)form.data);
    rt_buf_fini(&form);
    return status;
}
