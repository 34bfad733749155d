#include "proto/zookeeper/zookeeper_jaas.h"

#include <string.h>

enum { WORD_SIZE = 1024 };
static const char digest_module[] = "org.apache.zookeeper.server.auth.DigestLoginModule";

// WORDS: names, quoted texts, and the characters { } ; =

struct words {
    struct rt_bytes left;
    char word[WORD_SIZE];  // "": the end of the file
    bool is_too_long;
    struct rt_arena *arena;  // for the options
};

static bool has_prefix(const struct words *words, const char *start) {
    return rt_bytes_starts_with(words->left, rt_bytes_of(start));
}

static void skip_until(struct words *words, const char *end) {
    while (words->left.size && !has_prefix(words, end)) words->left = rt_bytes_skip(words->left, 1);
    words->left = rt_bytes_skip(words->left, strlen(end));
}

static void skip_blanks_and_comments(struct words *words) {
    while (words->left.size) {
        if (has_prefix(words, "//") || has_prefix(words, "#"))
            skip_until(words, "\n");
        else if (has_prefix(words, "/*"))
            skip_until(words, "*/");
        else if (memchr(" \t\r\n", words->left.data[0], 4))
            words->left = rt_bytes_skip(words->left, 1);
        else
            return;
    }
}

static const char *next_word(struct words *words) {
    size_t size = 0;
    skip_blanks_and_comments(words);
    bool is_quoted = has_prefix(words, "\"");
    if (is_quoted) words->left = rt_bytes_skip(words->left, 1);
    while (words->left.size) {
        char c = (char)words->left.data[0];
        bool is_sign = !is_quoted && memchr("{};=", c, 4);
        bool ends = is_quoted ? c == '"' : memchr(" \t\r\n", c, 4) || (is_sign && size);
        if (ends) break;
        if (is_quoted && c == '\\' && words->left.size > 1) {
            words->left = rt_bytes_skip(words->left, 1);
            c = (char)words->left.data[0];
        }
        words->left = rt_bytes_skip(words->left, 1);
        if (size + 1 < WORD_SIZE)
            words->word[size++] = c;
        else
            words->is_too_long = true;
        if (is_sign) break;
    }
    if (is_quoted) words->left = rt_bytes_skip(words->left, 1);
    words->word[size] = '\0';
    return words->word;
}

static bool is_word(const struct words *words, const char *text) {
    return strcmp(words->word, text) == 0;
}

// SECTIONS: NAME { MODULE FLAG OPTION=VALUE ... ; ... } ;

static bool option_read(struct words *words, struct proto_zk_jaas *jaas) {
    char name[WORD_SIZE];
    memcpy(name, words->word, sizeof(name));
    if (strcmp(next_word(words), "=") != 0) return false;
    next_word(words);
    if (!jaas) return true;
    struct proto_zk_jaas_option *option = rt_arena_zero(words->arena, 1, sizeof(*option));
    option->name = rt_arena_text(words->arena, rt_bytes_of(name));
    option->value = rt_arena_text(words->arena, rt_bytes_of(words->word));
    *(jaas->last ? &jaas->last->next : &jaas->first) = option;
    jaas->last = option;
    return true;
}

// Reads a section from after its "{". `jaas` is NULL for a section that is skipped.
static rt_err section_read(struct words *words, struct proto_zk_jaas *jaas, struct rt_why *why) {
    while (*next_word(words) && !is_word(words, "}")) {
        if (jaas && !is_word(words, digest_module))
            return rt_why_set(why, RT_EUNSUPPORTED, "%s is not supported; only %s is", words->word,
                              digest_module);
        next_word(words);  // required, sufficient ...
        while (*next_word(words) && !is_word(words, ";")) {
            // The error does not quote the word, which may be part of an unquoted password.
            if (!option_read(words, jaas))
                return rt_why_set(why, RT_EINVAL,
                                  "an option has no value; passwords with blanks or signs need "
                                  "quotation marks");
        }
    }
    if (!is_word(words, "}")) return rt_why_set(why, RT_EINVAL, "a section has no end");
    return RT_OK;
}

rt_err proto_zk_jaas_parse(struct rt_bytes text, const char *section, struct rt_arena *arena,
                           struct proto_zk_jaas *jaas, struct rt_why *why) {
    struct words words = {.left = text, .arena = arena};
    rt_err err = RT_OK;
    while (!err && *next_word(&words)) {
        bool is_wanted = is_word(&words, section);
        if (is_word(&words, ";")) continue;
        if (strcmp(next_word(&words), "{") != 0)
            return rt_why_set(why, RT_EINVAL, "'%s' instead of {", words.word);
        jaas->has_section |= is_wanted;
        err = section_read(&words, is_wanted ? jaas : NULL, why);
    }
    if (!err && words.is_too_long) err = rt_why_set(why, RT_ETOOBIG, "a word is too long");
    return err;
}

const char *proto_zk_jaas_find(const struct proto_zk_jaas *jaas, const char *name) {
    for (const struct proto_zk_jaas_option *at = jaas->first; at; at = at->next) {
        if (strcmp(at->name, name) == 0) return at->value;
    }
    return NULL;
}
