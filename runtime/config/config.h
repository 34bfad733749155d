// Configuration: one table describes every key; file, environment and flags fill one struct.
//
// Order of precedence, later wins: default, file, environment, flag. The file is in Java properties
// format (key=value or key: value, # and ! comments, \ continuations, UTF-8 with or without a BOM,
// LF or CRLF). A flag is --key=value or --key value, and its key may also be written in kebab-case
// (--num-bookies is numBookies); a bool flag may stand alone; `--` ends the flags. An environment
// variable is GEMINGA_<key> (GEMINGA_numBookies or GEMINGA_NUM_BOOKIES). If the table sets
// env_bare, the names that Pulsar's images use are read too, with the precedence of lines of the
// file: PULSAR_PREFIX_<key> and the bare key.
//
// When a key is given twice, the last value counts. The second name of an option (`also`,
// `old_name`) counts only if it has a value and the first name has none. An empty value means the
// default, except for text options; Pulsar's and BookKeeper's own files rely on that. Blanks around
// a value are dropped unless escaped; quotes around a value and a comment after it are dropped with
// a warning, except in passwords and tokens.
//
// The `fallback` of a BOOL may be the name of another BOOL. If no source gives it a value, it then
// has that option's.
//
// Every key of the replaced system (Pulsar, BookKeeper, ZooKeeper) is either implemented by an
// option or described by a rt_foreign_key, which says which values ask for something that is
// missing here. Only values that take effect are checked. All problems are reported, not only the
// first: wrong types and values out of range are errors with file and line; an unknown key is a
// warning with the nearest known name, or an error if that name protects the server.
// If there was any error, no value is applied.
#ifndef GEMINGA_RUNTIME_CONFIG_CONFIG_H
#define GEMINGA_RUNTIME_CONFIG_CONFIG_H

#include <stddef.h>

#include "runtime/bytes.h"
#include "runtime/machine.h"

enum rt_option_type {
    RT_OPTION_BOOL,  // bool: true false yes no on off 1 0
    RT_OPTION_INT,   // int64_t; with unit_bytes or unit_ns also an amount: 64M, 1h
    RT_OPTION_SIZE,  // uint64_t bytes: 64, 64k, 64K, 64KiB, 1.5G; powers of 1024
    // uint64_t in the option's unit_ns; a bare number has that unit, others are written 10ms 5s 2m
    // 1h 7d.
    RT_OPTION_DURATION,
    RT_OPTION_TEXT,   // char *, owned by the struct (rt_config_fini); never NULL
    RT_OPTION_CHOICE  // int: index into choices
};

struct rt_option {
    const char *name;
    enum rt_option_type type;
    size_t offset;         // into the target struct; OPTION_AT in the tables
    const char *fallback;  // default, in the file's syntax
    int64_t min, max;      // bounds of INT, SIZE, DURATION, inclusive; both 0: any
    uint64_t unit_ns;      // DURATION, INT: 1000000 when the key's bare numbers are milliseconds
    uint64_t unit_bytes;   // INT: 1 << 20 when the key's bare numbers are MiB
    const char *const *choices;  // CHOICE: NULL-terminated
    const char *old_name;        // an alias that still works, with a warning; may be NULL
    const char *also;            // a second name with the same meaning; may be NULL
    const char *help;            // one sentence
    bool reloadable;             // takes effect on SIGHUP; others say that a restart is needed
    rt_err (*check)(const struct rt_option *option, const char *value, struct rt_why *why);
};

// What happens to a value of a key that no option implements, or that an option implements only in
// part. Empty values and those in `silent` are always accepted without a message.
enum rt_foreign_fate {
    RT_FOREIGN_HARMLESS,  // accepted silently: no value asks for a feature that users would miss
    RT_FOREIGN_WARNED,    // accepted with a warning that says which feature is missing
    RT_FOREIGN_REFUSED    // an error that prevents the start: the value asks for protection
};

struct rt_foreign_key {
    const char *name;  // a * at the end stands for all keys with this prefix
    enum rt_foreign_fate fate;
    // Values that need no missing feature, separated by |; the default comes first.
    const char *silent;
    const char *help;  // what the key means in the original system, one sentence
    // The missing feature as a message: "ledgers are not offloaded"; NULL for HARMLESS.
    const char *missing;
};

struct rt_option_table {
    const char *name;  // "broker.conf", for messages
    const struct rt_option *options;
    size_t count;
    // Read PULSAR_PREFIX_<key> and the bare key from the environment, as Pulsar's images do.
    bool env_bare;
    // Prefix that images of another system use, such as "BK_"; treated like env_bare; or NULL.
    const char *env_prefix;
    // Variables with flags for Java, ended by NULL; may be NULL. In them -DKEY=VALUE sets a key
    // that has a dot in its name, with the precedence of a line of the file.
    const char *const *java_variables;
    const struct rt_foreign_key *foreign;  // may be NULL
    size_t foreign_count;
    // Another table whose foreign keys also belong to this one; may be NULL.
    const struct rt_option_table *more;
    // Names of security options, ended by NULL; may be NULL. An unknown key that looks like a
    // misspelling of one, or of a REFUSED key, is an error: the server would start unprotected.
    const char *const *protecting;
};

// Messages about the sources, in the order found: "broker.conf:12: warning: ...".
struct rt_config_report {
    struct rt_buf text;
    unsigned errors, warnings;
};
void rt_config_report_fini(struct rt_config_report *report);

// Called for each key of a file that the table does not have: keys that follow a pattern (server.1,
// server.2, ...), or keys of another table that is loaded from the same file. Returns true when the
// key is known; text that `take` then writes to `why` is reported as an error.
struct rt_config_extra {
    bool (*take)(struct rt_config_extra *extra, const char *key, const char *value,
                 struct rt_why *why);
};

struct rt_config_source {
    const char *file;                // NULL: none. A missing file is an error.
    const char *const *environment;  // "KEY=value" strings, NULL-terminated; NULL: none
    int argc;                        // flags only, without program and subcommand
    const char *const *argv;
    struct rt_config_extra *extra;  // NULL: none
};

// Fills *config, after setting every option to its default. Arguments that are not flags are
// returned through `rest`; when rest_count is NULL, they are errors.
rt_err rt_config_load(const struct rt_option_table *table, void *config,
                      const struct rt_config_source *source, struct rt_config_report *report,
                      const char **rest, size_t *rest_count);
// Returns how many arguments a flag takes: 2 if `next`, which may be NULL, is its value. For
// programs whose flags end before the first other argument.
int rt_config_flag_width(const struct rt_option_table *table, const char *argument,
                         const char *next);
// Appends a file of up to 4 MiB that an option names. Blocks.
rt_err rt_config_read_file(const char *path, struct rt_buf *text, struct rt_why *why);
void rt_config_defaults(const struct rt_option_table *table, void *config);
void rt_config_fini(const struct rt_option_table *table, void *config);  // frees texts
// Both structs must be initialised; texts are copied.
void rt_config_copy(const struct rt_option_table *table, void *to, const void *from);

// Finds one option by name, for settings that change at run time. NULL: no such option.
const struct rt_option *rt_config_option(const struct rt_option_table *table, const char *name);
// A text keeps its address if the value is the same as before.
rt_err rt_config_set(const struct rt_option *option, void *config, const char *value,
                     struct rt_why *why);
// Whether the table has an option or a foreign key of this name.
bool rt_config_knows(const struct rt_option_table *table, const char *name);
// For a key that no table knows. Returns true, with the error in `why`, if it is a misspelling of a
// key in `protecting`.
bool rt_config_is_near_miss(const struct rt_option_table *table, const char *name,
                            struct rt_why *why);
void rt_config_get(const struct rt_option *option, const void *config, struct rt_buf *out);

// For help, reference pages and `effective configuration` log lines.
void rt_config_print_help(const struct rt_option_table *table, struct rt_buf *out);
void rt_config_print_values(const struct rt_option_table *table, const void *config,
                            struct rt_buf *out);
// Prints the options whose values differ from `standard`. Passwords are shown as ***.
void rt_config_print_changes(const struct rt_option_table *table, const void *config,
                             const void *standard, struct rt_buf *out);
// Copies the reloadable options whose values differ. Every other option that differs is reported
// with a warning that it needs a restart.
void rt_config_reload(const struct rt_option_table *table, void *config, const void *fresh,
                      struct rt_config_report *report);

// Returns the nearest of `count` names by edit distance, or NULL when none is near enough to
// suggest.
const char *rt_nearest_name(const char *name, const char *const *names, size_t count);
// Whether two names differ by two typing errors at most. Only letters and digits count, in any
// case.
bool rt_names_nearly_equal(const char *a, const char *b);

// These fail with RT_EINVAL if the text is malformed, or a duration is not a whole number of units,
// and with RT_ETOOBIG if the value does not fit.
rt_err rt_parse_size(struct rt_bytes text, uint64_t *bytes);
rt_err rt_parse_duration(struct rt_bytes text, uint64_t unit_ns, uint64_t *in_units);

#endif
