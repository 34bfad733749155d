#include "cli/admin/admin_choice.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_commands.h"
#include "runtime/config/config.h"
#include "runtime/config/suggest.h"

enum { NAMES_MAX = 1024, FLAG_SIZE = 64 };

// COMMANDS

void admin_forms_find(const char *group, const char *name, struct admin_forms *forms) {
    const struct admin_verb *verb;
    forms->count = 0;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        if (strcmp(verb->group, group) != 0 || strcmp(verb->name, name) != 0) continue;
        assert(forms->count < ADMIN_FORMS_MAX);
        forms->items[forms->count++] = verb;
    }
}

bool admin_group_exists(const char *group) {
    const struct admin_verb *verb;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        if (strcmp(verb->group, group) == 0) return true;
    }
    return false;
}

// Returns the nearest command of a group, or the nearest group if `group` is NULL.
static const char *closest_command_or_group(const char *group, const char *word) {
    const char *names[NAMES_MAX];
    const struct admin_verb *verb;
    size_t count = 0;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        assert(count < NAMES_MAX);
        if (!group || strcmp(verb->group, group) == 0)
            names[count++] = group ? verb->name : verb->group;
    }
    return rt_suggested_name(word, names, count);
}

// Returns a group that has the command. Prefers groups named topic…, because pulsar-admin also has
// the topic policies in the group `topics`.
static const char *group_with_command(const char *name) {
    const struct admin_verb *verb;
    const char *found = NULL;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        if (strcmp(verb->name, name) != 0) continue;
        if (!found || (strncmp(verb->group, "topic", 5) == 0 && strncmp(found, "topic", 5) != 0))
            found = verb->group;
    }
    return found;
}

static rt_err unknown_group_error(const char *word, struct rt_why *why) {
    const char *nearest = closest_command_or_group(NULL, word), *home = group_with_command(word);
    if (nearest)
        return rt_why_set(why, RT_ENOTFOUND, "there is no command '%s'; did you mean '%s'?", word,
                          nearest);
    if (home)
        return rt_why_set(why, RT_ENOTFOUND, "there is no command '%s'; did you mean '%s %s'?",
                          word, home, word);
    return rt_why_set(why, RT_ENOTFOUND,
                      "there is no command '%s'; 'geminga admin' lists the groups", word);
}

rt_err admin_command_check(const char *group, const char *name, struct rt_why *why) {
    struct admin_forms forms;
    if (!admin_group_exists(group)) return unknown_group_error(group, why);
    if (!name) return RT_OK;
    admin_forms_find(group, name, &forms);
    if (forms.count) return RT_OK;
    // Prefers the exact name in another group to a similar name: set-retention is no typo of
    // get-retention.
    const char *home = group_with_command(name), *nearest = closest_command_or_group(group, name);
    if (home || nearest)
        return rt_why_set(why, RT_ENOTFOUND, "there is no command '%s %s'; did you mean '%s %s'?",
                          group, name, home ? home : group, home ? name : nearest);
    return rt_why_set(why, RT_ENOTFOUND,
                      "there is no command '%s %s'; 'geminga admin %s' lists them", group, name,
                      group);
}

// FLAGS

static struct rt_bytes flag_of(const char *argument) {
    return RT_BYTES(argument, strcspn(argument, "="));
}

static bool flag_find(const struct admin_verb *verb, const char *argument,
                      struct admin_parameter *parameter) {
    for (const char *at = verb->takes; admin_parameter_next(&at, parameter);) {
        if (admin_parameter_is_named(parameter, flag_of(argument))) return true;
    }
    return false;
}

int admin_forms_flag_width(const struct admin_forms *forms, const char *argument) {
    struct admin_parameter parameter;
    for (size_t i = 0; i < forms->count; i++) {
        if (flag_find(forms->items[i], argument, &parameter))
            return parameter.is_bare || strchr(argument, '=') ? 1 : 2;
    }
    return 0;
}

// Suggests a flag for address or credentials, which may also come after the command.
static const char *nearest_access_flag(const char *word) {
    static const char *const names[] = {"admin-url",
                                        "token",
                                        "auth-plugin",
                                        "auth-params",
                                        "request-timeout",
                                        "tls-trust-certs-file-path",
                                        "tls-certificate-file-path",
                                        "tls-key-file-path",
                                        "tls-allow-insecure-connection",
                                        "tls-enable-hostname-verification"};
    return rt_nearest_name(word, names, sizeof(names) / sizeof(names[0]));
}

static rt_err unknown_flag_error(const struct admin_forms *forms, const char *argument,
                                 struct rt_why *why) {
    char known[ADMIN_FORMS_MAX * ADMIN_WORDS_MAX][FLAG_SIZE], word[FLAG_SIZE];
    const char *names[ADMIN_FORMS_MAX * ADMIN_WORDS_MAX];
    struct admin_parameter parameter;
    size_t count = 0;
    for (size_t i = 0; i < forms->count; i++) {
        for (const char *at = forms->items[i]->takes; admin_parameter_next(&at, &parameter);) {
            if (!parameter.names.size) continue;
            snprintf(known[count], FLAG_SIZE, "%.*s", (int)parameter.name.size,
                     (const char *)parameter.name.data);
            names[count] = known[count];
            count++;
        }
    }
    snprintf(word, sizeof(word), "%.*s", (int)flag_of(argument).size, argument);
    const char *nearest = rt_suggested_name(word + strspn(word, "-"), names, count);
    if (!nearest) nearest = nearest_access_flag(word + strspn(word, "-"));
    if (!nearest) return rt_why_set(why, RT_EINVAL, "unknown flag %s", word);
    return rt_why_set(why, RT_EINVAL, "unknown flag %s; did you mean --%s?", word, nearest);
}

// The arguments that are flags, without their values.
struct given_flags {
    const char *items[ADMIN_ARGUMENTS_MAX];
    size_t count;
};

static rt_err flags_collect(const struct admin_forms *forms, const char *const *arguments,
                            int count, struct given_flags *flags, struct rt_why *why) {
    flags->count = 0;
    for (int i = 0; i < count;) {
        int width = arguments[i][0] == '-' ? admin_forms_flag_width(forms, arguments[i]) : 1;
        if (!width) return unknown_flag_error(forms, arguments[i], why);
        if (arguments[i][0] == '-') flags->items[flags->count++] = arguments[i];
        i += width;
    }
    return RT_OK;
}

// THE FORM THAT FITS BEST

// Returns the first given flag that the form does not have, or NULL.
static const char *first_unsupported_flag(const struct admin_verb *verb,
                                          const struct given_flags *flags) {
    struct admin_parameter parameter;
    for (size_t i = 0; i < flags->count; i++) {
        if (!flag_find(verb, flags->items[i], &parameter)) return flags->items[i];
    }
    return NULL;
}

// Counts the required flags that were not given, and sets `first` to the name of the first one.
static unsigned count_missing_flags(const struct admin_verb *verb, const struct given_flags *flags,
                                    struct rt_bytes *first) {
    struct admin_parameter parameter;
    unsigned missing = 0;
    for (const char *at = verb->takes; admin_parameter_next(&at, &parameter);) {
        bool is_missing = parameter.is_needed && parameter.names.size;
        for (size_t i = 0; is_missing && i < flags->count; i++)
            is_missing = !admin_parameter_is_named(&parameter, flag_of(flags->items[i]));
        if (is_missing && !missing++) *first = parameter.name;
    }
    return missing;
}

// Called when no form of the command accepts all the given flags. Names two that conflict.
static rt_err flags_conflict_error(const struct admin_forms *forms, const struct given_flags *flags,
                                   struct rt_why *why) {
    struct admin_parameter parameter;
    for (size_t one = 0; one < flags->count; one++) {
        for (size_t other = one + 1; other < flags->count; other++) {
            bool go_together = false;
            for (size_t i = 0; i < forms->count; i++)
                go_together |= flag_find(forms->items[i], flags->items[one], &parameter) &&
                               flag_find(forms->items[i], flags->items[other], &parameter);
            if (!go_together)
                return rt_why_set(why, RT_EINVAL, "%s and %s cannot be used together",
                                  flags->items[one], flags->items[other]);
        }
    }
    return rt_why_set(why, RT_EINVAL, "these flags cannot be used together");
}

static rt_err usage_error_explain(const struct admin_forms *forms, const char *const *arguments,
                                  int count, struct rt_why *why) {
    struct given_flags flags;
    struct admin_words words;
    struct rt_bytes first = {0}, alternative = {0};
    const struct admin_verb *best = NULL;
    unsigned fewest = UINT_MAX;
    rt_err err = flags_collect(forms, arguments, count, &flags, why);
    if (err) return err;
    for (size_t i = 0; i < forms->count; i++) {
        struct rt_bytes name = {0};
        unsigned missing = count_missing_flags(forms->items[i], &flags, &name);
        if (first_unsupported_flag(forms->items[i], &flags) || missing > fewest) continue;
        alternative = missing == fewest ? first : (struct rt_bytes){0};
        first = name;
        fewest = missing;
        best = forms->items[i];
    }
    if (!best) return flags_conflict_error(forms, &flags, why);
    if (alternative.size && !rt_bytes_equal(alternative, first))
        return rt_why_set(why, RT_EINVAL, "--%.*s or --%.*s is missing", (int)alternative.size,
                          (const char *)alternative.data, (int)first.size,
                          (const char *)first.data);
    err = admin_words_take(best, arguments, count, &words, why);
    admin_words_fini(&words);
    assert(err);
    return err;
}

rt_err admin_forms_choose(const struct admin_forms *forms, const char *const *arguments, int count,
                          const struct admin_verb **verb, struct admin_words *words,
                          struct rt_why *why) {
    if (count > ADMIN_ARGUMENTS_MAX)
        return rt_why_set(why, RT_EINVAL, "more than %d arguments", ADMIN_ARGUMENTS_MAX);
    for (size_t i = 0; i < forms->count; i++) {
        *verb = forms->items[i];
        if (!admin_words_take(*verb, arguments, count, words, why)) return RT_OK;
        admin_words_fini(words);
    }
    return usage_error_explain(forms, arguments, count, why);
}
