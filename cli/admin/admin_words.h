// Parses the arguments of a `geminga admin` command and builds the HTTP request from them. Pure.
#ifndef GEMINGA_CLI_ADMIN_ADMIN_WORDS_H
#define GEMINGA_CLI_ADMIN_ADMIN_WORDS_H

#include "runtime/bytes.h"
#include "runtime/err.h"

// `takes` lists the arguments and flags of the command; flags may be given in any order:
//     topic             a required argument; names of topics and namespaces are checked
//     namespace=/       an argument with a default value
//     --size/-s         a flag with a value, and its other names
//     --size/-s!        a required flag
//     --size/-s=-1      a flag with a default value
//     --force/-f?       a flag without a value; becomes "true" or "false"
//     --enable/-e!?     a required flag without a value
//     --property/-p*    a flag that may be repeated; its values are joined with commas
//
// `path` and `body` are templates with {name} or {name|form}. Without a form, the value is
// percent-encoded for a path. Forms:
//     text, list        a JSON string; a JSON list of the comma-separated items
//     map               a JSON object of texts, from NAME=VALUE with commas
//     numbers           a JSON list of whole numbers, also 0x...
//     flag, raw         true or false; the text as it is
//     path, query       the text, percent-encoded; the same, and it may be empty
//     number, decimal   a whole number; a number
//     optional          a whole number, or null without the flag
//     auto-update       a strategy for schema updates by producers
//     id                a message id: LEDGER:ENTRY, earliest or latest
//     id-members        the same without braces, for a larger object
//     seconds, minutes  a duration such as 90 (seconds), 2h or 7d; -1 is kept
//     milliseconds      a duration such as 500, 30s or 2h
//     bytes, mib        a size such as 10G; -1 is kept
//     time              a date as 2026-12-24T11:00:00Z, in ms since 1970
//     ago               now minus a duration, in ms since 1970
//     text?             and every other form with a question mark: null without the flag
//     schema            a topic, in the form of the schema registry's paths
struct admin_verb {
    // Several commands may have the same name: the first whose arguments fit is used.
    const char *group, *name;
    // If `method` is NULL, the command needs more than one request, and `path` is its name in the
    // table of cmd_admin.c.
    const char *method, *path, *body;
    const char *takes, *help;
};

// One word of `takes`: "--size/-s=-1" has the name "size" and the names "--size/-s".
struct admin_parameter {
    struct rt_bytes name;
    struct rt_bytes names;  // empty: it is an argument, not a flag
    struct rt_bytes preset;
    bool has_preset, is_bare, is_needed, is_repeated;
};
// Parses the next word and moves `takes` behind it. Returns false at the end.
bool admin_parameter_next(const char **takes, struct admin_parameter *parameter);
bool admin_parameter_is_named(const struct admin_parameter *parameter, struct rt_bytes flag);

enum { ADMIN_WORDS_MAX = 28, ADMIN_ARGUMENTS_MAX = 64 };
struct admin_words {
    const struct admin_verb *verb;  // the row that has accepted them
    struct admin_word {
        struct rt_bytes name;
        struct rt_bytes value;
        bool is_given;
    } items[ADMIN_WORDS_MAX];
    size_t count;
    struct rt_buf joined;  // of a repeated flag
    // Set by admin_words_fill: a name has the old form tenant/cluster/namespace. Requests for it go
    // to /admin instead of /admin/v2.
    bool has_cluster;
};

// Parses the arguments for this form. Fails with RT_EINVAL, and `why` then says which argument is
// missing or unexpected.
rt_err admin_words_take(const struct admin_verb *verb, const char *const *arguments, int count,
                        struct admin_words *words, struct rt_why *why);
void admin_words_fini(struct admin_words *words);
struct admin_word *admin_words_find(struct admin_words *words, const char *name);  // or NULL
bool admin_words_has(struct admin_words *words, const char *name);  // a flag without a value is set
rt_err admin_words_fill(const char *form, struct admin_words *words, uint64_t now_ms,
                        struct rt_buf *out, struct rt_why *why);

#endif
