// Collects the values that the sources give, decides which value of a key counts, and checks it.
#include <string.h>
#include <strings.h>

#include "runtime/config/config_internal.h"
#include "runtime/mem.h"

enum { VALUE_SHOWN_MAX = 80, GIVEN_COUNT_FIRST = 64 };

bool rt_config_is_secret(const char *name) {
    return strcasestr(name, "password") || strcasestr(name, "secret") ||
           strcasestr(name, "authenticationParameters") || strcmp(name, "authParams") == 0;
}

struct shown {
    int size;
    const char *text, *dots;
};

static struct shown value_shown(const struct rt_config_given *given) {
    if (rt_config_is_secret(given->name)) return (struct shown){3, "***", ""};
    bool is_long = strnlen(given->text, VALUE_SHOWN_MAX + 1) > VALUE_SHOWN_MAX;
    return (struct shown){VALUE_SHOWN_MAX, given->text, is_long ? "..." : ""};
}

// WHICH VALUE COUNTS

// Finds an earlier value of the same key. A foreign key that ends in * covers several keys, each
// with its own value.
static struct rt_config_given *given_find(struct rt_config_loading *loading, const char *name,
                                          int option, int foreign) {
    for (size_t i = 0; i < loading->given_count; i++) {
        struct rt_config_given *given = &loading->given[i];
        if (given->option != option) continue;
        bool is_it =
            option != CONFIG_NONE || (given->foreign == foreign && strcmp(given->name, name) == 0);
        if (is_it) return given;
    }
    return NULL;
}

static struct rt_config_given *given_add(struct rt_config_loading *loading) {
    if (loading->given_count == loading->given_size) {
        loading->given_size = loading->given_size ? loading->given_size * 2 : GIVEN_COUNT_FIRST;
        loading->given =
            rt_realloc(loading->given, loading->given_size * sizeof(loading->given[0]));
    }
    return &loading->given[loading->given_count++];
}

static bool is_first_name(const struct rt_option *option, const char *name) {
    return strcmp(option->name, name) == 0;
}

// Pulsar's configuration files contain deprecated keys that are empty or -1 when unused.
static bool is_unset(const char *text) {
    return !text[0] || strcmp(text, "-1") == 0;
}

// If both names of an option are given with equal precedence, the first name wins, unless its value
// is only the default.
static bool second_name_loses(const struct rt_option *option, const struct rt_config_given *first,
                              const char *text, enum rt_config_rank rank) {
    if (is_unset(text)) return true;
    bool is_said = first->text[0] && strcmp(first->text, option->fallback) != 0;
    return first->rank == rank && is_said && is_first_name(option, first->name);
}

static bool first_name_loses(const struct rt_option *option, const struct rt_config_given *second,
                             const char *text, enum rt_config_rank rank) {
    bool is_said = text[0] && strcmp(text, option->fallback) != 0;
    return second->rank == rank && !is_said && !is_unset(second->text) &&
           !is_first_name(option, second->name);
}

static void duplicate_key_warn(struct rt_config_loading *loading, const struct rt_config_given *old,
                               const char *name, const char *text, const char *where,
                               bool old_counts) {
    bool differ = old->rank == CONFIG_RANK_FILE && old->text[0] && text[0] &&
                  strcmp(old->text, text) != 0 && !is_unset(old->text) && !is_unset(text);
    if (!differ) return;
    if (old_counts) {
        rt_config_report_add(loading->report, CONFIG_WARNING, where,
                             "%s has no effect: %s is set at %s", name, old->name, old->where);
    } else if (strcmp(old->name, name) == 0) {
        rt_config_report_add(loading->report, CONFIG_WARNING, where,
                             "%s is set again: the value at %s has no effect", name, old->where);
    }
}

// Returns true if the earlier value remains in effect.
static bool new_value_loses(struct rt_config_loading *loading, const struct rt_config_given *old,
                            const char *name, const char *text, enum rt_config_rank rank) {
    if (old->option == CONFIG_NONE) return false;
    const struct rt_option *option = &loading->table->options[old->option];
    return is_first_name(option, name) ? first_name_loses(option, old, text, rank)
                                       : second_name_loses(option, old, text, rank);
}

static void given_clear(struct rt_config_given *given) {
    rt_free(given->name);
    rt_free(given->text);
    rt_free(given->where);
}

bool rt_config_give(struct rt_config_loading *loading, const char *name, const char *text,
                    const char *where, enum rt_config_rank rank) {
    int option = rt_config_find(loading->table, name);
    int foreign = rt_config_find_foreign(loading->table, name);
    if (option == CONFIG_NONE && foreign == CONFIG_NONE) return false;
    // A foreign key that ends in * stands only for the keys that no option implements.
    if (option != CONFIG_NONE && foreign != CONFIG_NONE &&
        strchr(rt_config_foreign(loading->table, (size_t)foreign)->name, '*'))
        foreign = CONFIG_NONE;
    struct rt_config_given *given = given_find(loading, name, option, foreign);
    if (given) {
        bool old_counts = new_value_loses(loading, given, name, text, rank);
        if (rank == CONFIG_RANK_FILE)
            duplicate_key_warn(loading, given, name, text, where, old_counts);
        if (old_counts) return true;
        given_clear(given);
    } else {
        bool says_nothing = option != CONFIG_NONE && is_unset(text) &&
                            !is_first_name(&loading->table->options[option], name);
        if (says_nothing) return true;
        given = given_add(loading);
    }
    *given = (struct rt_config_given){.name = rt_strdup(name),
                                      .text = rt_strdup(text),
                                      .where = rt_strdup(where),
                                      .rank = rank,
                                      .option = option,
                                      .foreign = foreign};
    return true;
}

void rt_config_loading_fini(struct rt_config_loading *loading) {
    for (size_t i = 0; i < loading->given_count; i++) given_clear(&loading->given[i]);
    rt_free(loading->given);
}

// CHECKING VALUES

static void option_check(struct rt_config_loading *loading, const struct rt_config_given *given) {
    const struct rt_option *option = &loading->table->options[given->option];
    if (option->old_name && strcmp(given->name, option->old_name) == 0) {
        rt_config_report_add(loading->report, CONFIG_WARNING, given->where, "%s is now called %s",
                             given->name, option->name);
    }
    union rt_option_value value;
    struct rt_why why = {{0}};
    if (!rt_option_parse(option, given->text, &value, &why)) return;
    struct shown shown = value_shown(given);
    rt_config_report_add(loading->report, CONFIG_ERROR, given->where, "%s=%.*s%s %s", given->name,
                         shown.size, shown.text, shown.dots, why.text);
}

// `silent` is one accepted value. "false" also accepts no, off and 0, since Java treats everything
// but "true" as false.
static bool matches_accepted_value(const char *text, struct rt_bytes silent) {
    size_t size = strlen(text);
    if (size == silent.size && strncasecmp(text, (const char *)silent.data, size) == 0) return true;
    static const char *const no[] = {"no", "off", "0"};
    bool is_false = rt_bytes_equal(silent, rt_bytes_of("false"));
    for (size_t i = 0; is_false && i < sizeof(no) / sizeof(no[0]); i++) {
        if (strcasecmp(text, no[i]) == 0) return true;
    }
    return false;
}

static bool foreign_value_is_accepted(const struct rt_foreign_key *key, const char *text) {
    if (!text[0] || key->fate == RT_FOREIGN_HARMLESS) return true;
    const char *silent = key->silent;
    while (*silent) {
        size_t size = strcspn(silent, "|");
        if (matches_accepted_value(text, RT_BYTES(silent, size))) return true;
        silent += size + (silent[size] ? 1 : 0);
    }
    return false;
}

static void foreign_key_check(struct rt_config_loading *loading,
                              const struct rt_config_given *given) {
    const struct rt_foreign_key *key = rt_config_foreign(loading->table, (size_t)given->foreign);
    if (foreign_value_is_accepted(key, given->text)) return;
    struct shown shown = value_shown(given);
    if (key->fate == RT_FOREIGN_REFUSED) {
        rt_config_report_add(loading->report, CONFIG_ERROR, given->where,
                             "%s=%.*s%s is not supported: %s; remove it to start without",
                             given->name, shown.size, shown.text, shown.dots, key->missing);
    } else {
        rt_config_report_add(loading->report, CONFIG_WARNING, given->where,
                             "%s=%.*s%s has no effect: %s", given->name, shown.size, shown.text,
                             shown.dots, key->missing);
    }
}

void rt_config_check_given(struct rt_config_loading *loading) {
    for (size_t i = 0; i < loading->given_count; i++) {
        const struct rt_config_given *given = &loading->given[i];
        if (given->option != CONFIG_NONE) option_check(loading, given);
        if (given->foreign != CONFIG_NONE) foreign_key_check(loading, given);
    }
}
