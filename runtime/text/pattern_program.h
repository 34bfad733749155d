// The compiled form of a pattern. Private to pattern.c and pattern_compiler.c.
#ifndef GEMINGA_RUNTIME_TEXT_PATTERN_PROGRAM_H
#define GEMINGA_RUNTIME_TEXT_PATTERN_PROGRAM_H

#include "runtime/text/pattern.h"
#include "runtime/utf8.h"

enum { STEPS_MAX = 2000 };

// What may be true of a position in a name. Lookaround n has the bit AT_LOOKAROUND << n.
enum { AT_BEGIN = 1, AT_END = 2, AT_VERY_END = 4, AT_BOUNDARY = 8, AT_LOOKAROUND = 16 };

// A pattern is compiled to a program. Jumps are relative, so parts of the program can be moved.
enum step_kind {
    STEP_RANGES,  // matches a character in one of the y ranges that start at ranges[x]
    STEP_OTHERS,  // matches a character in none of them
    STEP_FORK,    // continues at both x and y, relative to this step
    STEP_JUMP,    // continues at x, relative to this step
    STEP_ASSERT,  // continues if the position's bit x is set; with y 0: if it is not
    STEP_MATCH
};

struct step {
    enum step_kind kind;
    int32_t x, y;
};

struct range {
    uint32_t first, last;
};

struct matching;
struct rt_pattern {
    struct step *steps;
    struct range *ranges;
    size_t step_count, range_count, repeated_bytes;
    struct matching *matching;
    bool is_search, is_pcre;
    bool is_backward;  // a lookahead: its program reads the name from the end
    // Includes nested lookarounds, each before the one that contains it.
    struct rt_pattern **lookarounds;
    size_t lookaround_count;
};

// Compiles a pattern. On an error returns NULL, and sets `fault` to what is wrong with the text.
struct rt_pattern *rt_pattern_compile(struct rt_bytes text, bool is_search, bool is_pcre,
                                      const char **fault);

// Bytes that are not valid UTF-8 are treated as single characters.
static inline uint32_t char_read(const struct rt_pattern *pattern, struct rt_bytes *text) {
    uint32_t found = text->data[0];
    size_t size = pattern->is_pcre ? 1 : rt_utf8_decode(*text, &found);
    *text = rt_bytes_skip(*text, size ? size : 1);
    return found;
}

static inline bool is_alphanumeric(uint32_t c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

#endif
