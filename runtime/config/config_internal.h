// Declarations that the configuration sources share. Private to runtime/config/config*.c.
#ifndef GEMINGA_RUNTIME_CONFIG_CONFIG_INTERNAL_H
#define GEMINGA_RUNTIME_CONFIG_CONFIG_INTERNAL_H

#include "runtime/config/config.h"
#include "runtime/config/properties.h"

enum { CONFIG_NAME_SIZE = 96, CONFIG_NONE = -1 };

// VALUES (config_value.c)

union rt_option_value {
    bool yes;          // BOOL
    int64_t integer;   // INT
    uint64_t amount;   // SIZE, DURATION
    int choice;        // CHOICE
    const char *text;  // TEXT, borrowed
};

// Parses one value and checks its bounds. `why` gets the problem, without the option's name.
rt_err rt_option_parse(const struct rt_option *option, const char *text,
                       union rt_option_value *value, struct rt_why *why);
// Whether this text makes a BOOL take the value of another option, whose name is its `fallback`.
bool rt_option_defaults_to_other(const struct rt_option *option, const char *text);
void rt_option_store(const struct rt_option *option, void *config, union rt_option_value value);
union rt_option_value rt_option_load(const struct rt_option *option, const void *config);
bool rt_option_equal(const struct rt_option *option, union rt_option_value a,
                     union rt_option_value b);
// Writes a value in the file's syntax, so that it can be parsed again.
void rt_option_format(const struct rt_option *option, union rt_option_value value,
                      struct rt_buf *out);
void rt_option_format_bounds(const struct rt_option *option, struct rt_buf *out);

const char *rt_time_unit_name(uint64_t unit_ns);  // "milliseconds"
const char *rt_size_unit_name(uint64_t unit_bytes);

// LOADING (config.c, config_given.c). Loading first collects the values of all sources, in the
// order of the sources, and checks them once all have been read.

// Precedence of a value. Variables that Pulsar's images read from the environment have FILE.
enum rt_config_rank { CONFIG_RANK_FILE, CONFIG_RANK_ENVIRONMENT, CONFIG_RANK_FLAG };

struct rt_config_given {
    char *name, *text, *where;  // where: "broker.conf:12"; all three are owned
    enum rt_config_rank rank;
    int option, foreign;  // indexes into the table, or CONFIG_NONE
};

struct rt_config_loading {
    const struct rt_option_table *table;
    const struct rt_config_source *source;
    struct rt_config_report *report;
    // One for each option given, and one for each name of a foreign key.
    struct rt_config_given *given;
    size_t given_count, given_size;
};

enum rt_config_severity { CONFIG_NOTE, CONFIG_WARNING, CONFIG_ERROR };
// Adds "where: error: text". After a hundred lines it only counts errors and warnings.
void rt_config_report_add(struct rt_config_report *report, enum rt_config_severity severity,
                          const char *where, const char *format, ...) RT_PRINTF(4, 5);
bool rt_config_has_capacity(const struct rt_config_report *report);

// The index of the option with this name (also and old_name included), or CONFIG_NONE.
int rt_config_find(const struct rt_option_table *table, const char *name);
int rt_config_find_foreign(const struct rt_option_table *table, const char *name);
// Foreign keys are numbered through this table first and then the tables linked by `more`.
const struct rt_foreign_key *rt_config_foreign(const struct rt_option_table *table, size_t i);
size_t rt_config_foreign_count(const struct rt_option_table *table);
// Records a value of a known key. Returns false when the table does not have this key.
bool rt_config_give(struct rt_config_loading *loading, const char *name, const char *text,
                    const char *where, enum rt_config_rank rank);
// Checks the values that take effect and reports what is wrong with them.
void rt_config_check_given(struct rt_config_loading *loading);
void rt_config_loading_fini(struct rt_config_loading *loading);
// Sets `suggestion` to "; did you mean x?", or to nothing when no name is near.
void rt_config_suggest(const struct rt_option_table *table, const char *name, bool kebab,
                       struct rt_why *suggestion);

// Whether values of this key are passwords or tokens: they must not appear in logs, and quotes and
// # belong to them.
bool rt_config_is_secret(const char *name);
// numBookies to num-bookies, cut at CONFIG_NAME_SIZE.
void rt_config_kebab(const char *name, char out[CONFIG_NAME_SIZE]);

// SOURCES (config_file.c, config_flags.c)

// Handles a key from the file or from a PULSAR_PREFIX_ variable, whether it is known or not.
void rt_config_apply_key(struct rt_config_loading *loading, const char *key, const char *value,
                         const char *where);
// For an unknown key. Reports an error and returns true if it is a misspelling of a key in
// `protecting`.
bool rt_config_refuse_near_miss(struct rt_config_loading *loading, const char *key,
                                const char *value, const char *where);
// Returns a copy of the value without surrounding quotes, which the caller frees. Quotes are
// reported with a warning. Secrets keep their quotes.
char *rt_config_unquote(struct rt_config_loading *loading, const char *key, const char *value,
                        const char *where);

// Reports errors and returns true if the file is another message broker's configuration, or has
// security settings of one.
bool rt_config_refuse_other_server(struct rt_config_report *report, const char *path,
                                   struct rt_bytes text);

void rt_config_load_file(struct rt_config_loading *loading);
void rt_config_load_environment(struct rt_config_loading *loading);
void rt_config_load_flags(struct rt_config_loading *loading, const char **rest, size_t *rest_count);

#endif
