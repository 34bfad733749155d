// From the text of a pattern to its program.
#include <string.h>

#include "runtime/mem.h"
#include "runtime/text/pattern_program.h"

enum { RANGES_MAX = 2000, DEPTH_MAX = 100, COUNT_MAX = 1000 };
// Each repetition parses its atom again. Empty ones, as in ((){1000}){1000}, add no steps, so the
// bytes that are parsed again have a limit of their own.
enum { REPEATED_BYTES_MAX = 50000 };
// Each lookaround is a program of its own, which passes over the name once.
enum { LOOKAROUNDS_MAX = 16, ALL_STEPS_MAX = 9 * STEPS_MAX };
#define CODE_MAX UINT32_C(0x10ffff)

// PROGRAMS

static struct rt_pattern *program_new(bool is_pcre) {
    struct rt_pattern *pattern = RT_NEW(struct rt_pattern);
    pattern->is_pcre = is_pcre;
    pattern->steps = rt_alloc((STEPS_MAX + 1) * sizeof(struct step));
    pattern->ranges = rt_alloc(RANGES_MAX * sizeof(struct range));
    return pattern;
}

static void program_end(struct rt_pattern *pattern) {
    pattern->steps[pattern->step_count++] = (struct step){.kind = STEP_MATCH};
    pattern->steps = rt_realloc(pattern->steps, pattern->step_count * sizeof(struct step));
    pattern->ranges =
        rt_realloc(pattern->ranges, (pattern->range_count + 1) * sizeof(struct range));
}

void rt_pattern_free(struct rt_pattern *pattern) {
    if (!pattern) return;
    for (size_t n = 0; n < pattern->lookaround_count; n++) rt_pattern_free(pattern->lookarounds[n]);
    rt_free(pattern->lookarounds);
    rt_free(pattern->steps);
    rt_free(pattern->ranges);
    rt_free(pattern->matching);
    rt_free(pattern);
}

// COMPILING

enum { IGNORES_CASE = 1, DOT_TAKES_ALL = 2 };

struct parser {
    struct rt_pattern *whole, *pattern;  // `pattern` is the whole, or one of its lookarounds
    struct rt_bytes rest;
    struct rt_bytes lookaround_texts[LOOKAROUNDS_MAX];
    size_t lookaround_steps;
    unsigned depth, flags;
    bool is_quoted;  // between \Q and \E
    rt_err err;
};

static void fail(struct parser *p, rt_err err) {
    if (!p->err) p->err = err;
}

static bool next_is(const struct parser *p, char wanted) {
    return !p->err && p->rest.size && p->rest.data[0] == (uint8_t)wanted;
}

static bool prefix_skip(struct parser *p, const char *wanted) {
    bool is_there = !p->err && rt_bytes_starts_with(p->rest, rt_bytes_of(wanted));
    if (is_there) p->rest = rt_bytes_skip(p->rest, strlen(wanted));
    return is_there;
}

// Inserts a step at an index and moves the later steps.
static void step_insert(struct parser *p, size_t at, enum step_kind kind, size_t x, size_t y) {
    struct rt_pattern *pattern = p->pattern;
    if (pattern->step_count == STEPS_MAX) return fail(p, RT_ETOOBIG);
    struct step *step = &pattern->steps[at];
    memmove(step + 1, step, (pattern->step_count - at) * sizeof(*step));
    *step = (struct step){kind, (int32_t)x, (int32_t)y};
    pattern->step_count++;
}

static void range_add(struct parser *p, uint32_t first, uint32_t last) {
    struct rt_pattern *pattern = p->pattern;
    if (first > last) return fail(p, RT_EINVAL);
    if (pattern->range_count == RANGES_MAX) return fail(p, RT_ETOOBIG);
    pattern->ranges[pattern->range_count++] = (struct range){first, last};
}

// Adds the opposite case of the range's letters. `a` is 'a' or 'A', and selects the case to look
// for.
static void other_case_add(struct parser *p, struct range range, uint32_t a) {
    const uint32_t z = a + 'z' - 'a', bit = 'a' ^ 'A';
    if (range.first > z || range.last < a) return;
    range_add(p, (range.first > a ? range.first : a) ^ bit,
              (range.last < z ? range.last : z) ^ bit);
}

// Adds one step for the ranges that were added since `begin`.
static void char_set_step_add(struct parser *p, size_t begin, bool is_negated) {
    struct rt_pattern *pattern = p->pattern;
    for (size_t i = begin, end = pattern->range_count; p->flags & IGNORES_CASE && i < end; i++) {
        other_case_add(p, pattern->ranges[i], 'a');
        other_case_add(p, pattern->ranges[i], 'A');
    }
    step_insert(p, pattern->step_count, is_negated ? STEP_OTHERS : STEP_RANGES, begin,
                pattern->range_count - begin);
}

static void assertion_add(struct parser *p, uint32_t bit, bool is_wanted) {
    step_insert(p, p->pattern->step_count, STEP_ASSERT, bit, is_wanted);
}

static void steps_reverse(struct step *steps, size_t begin, size_t end) {
    for (; begin + 1 < end; begin++, end--) {
        const struct step first = steps[begin];
        steps[begin] = steps[end - 1];
        steps[end - 1] = first;
    }
}

// Moves the steps from `middle` on in front of those from `begin` on.
static void steps_rotate(struct rt_pattern *pattern, size_t begin, size_t middle) {
    if (middle == begin || middle == pattern->step_count) return;
    steps_reverse(pattern->steps, begin, middle);
    steps_reverse(pattern->steps, middle, pattern->step_count);
    steps_reverse(pattern->steps, begin, pattern->step_count);
}

// PARSING

static const struct {
    char name;
    uint8_t count;
    struct range ranges[4];
} classes[] = {
    {'d', 1, {{'0', '9'}}},
    {'w', 4, {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}}},
    {'s', 2, {{'\t', '\r'}, {' ', ' '}}},
};

// Adds the ranges of a class, such as \d. For a negated class, such as \D, adds the gaps between
// its ranges, which are in ascending order.
static bool class_parse(struct parser *p, uint32_t name) {
    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        uint32_t next = 0;
        bool is_negated = name == (uint32_t)(classes[i].name - 'a' + 'A');
        if (!is_negated && name != (uint32_t)classes[i].name) continue;
        for (size_t k = 0; k < classes[i].count; k++) {
            const struct range *range = &classes[i].ranges[k];
            if (!is_negated)
                range_add(p, range->first, range->last);
            else if (range->first > next)
                range_add(p, next, range->first - 1);
            next = range->last + 1;
        }
        if (is_negated) range_add(p, next, CODE_MAX);
        return true;
    }
    return false;
}

// Parses what follows a backslash. Returns true if it was a class, whose ranges were added.
static bool escape_parse(struct parser *p, uint32_t *found) {
    static const char plain[] = "tnrf", meant[] = "\t\n\r\f";
    if (!p->rest.size) {
        fail(p, RT_EINVAL);
        return false;
    }
    *found = char_read(p->pattern, &p->rest);
    const char *known = *found < 128 && *found ? strchr(plain, (int)*found) : NULL;
    bool is_name = is_alphanumeric(*found);
    if (known) *found = (uint32_t)meant[known - plain];
    if (known || !is_name) return false;
    if (class_parse(p, *found)) return true;
    fail(p, RT_EUNSUPPORTED);
    return false;
}

static void set_parse(struct parser *p) {
    size_t begin = p->pattern->range_count;
    bool is_negated = prefix_skip(p, "^"), is_first = true;
    for (; !p->err && (is_first || !next_is(p, ']')); is_first = false) {
        if (!p->rest.size) return fail(p, RT_EINVAL);
        // Nested sets are not supported.
        if (next_is(p, '[') || prefix_skip(p, "&&")) return fail(p, RT_EUNSUPPORTED);
        uint32_t first = char_read(p->pattern, &p->rest), last;
        if (first == '\\' && escape_parse(p, &first)) continue;
        last = first;
        if (next_is(p, '-') && p->rest.size > 1 && p->rest.data[1] != ']') {
            (void)prefix_skip(p, "-");
            last = char_read(p->pattern, &p->rest);
            if (last == '\\' && escape_parse(p, &last)) fail(p, RT_EINVAL);
        }
        range_add(p, first, last);
    }
    (void)prefix_skip(p, "]");
    char_set_step_add(p, begin, is_negated);
}

static void alternation_parse(struct parser *p);

// Parses up to the closing bracket, where the flags become `outer_flags` again.
static void group_body_parse(struct parser *p, unsigned outer_flags) {
    if (++p->depth > DEPTH_MAX) return fail(p, RT_ETOOBIG);
    alternation_parse(p);
    p->depth--;
    p->flags = outer_flags;
    if (!prefix_skip(p, ")")) fail(p, RT_EINVAL);
}

static void lookaround_compile(struct parser *p, bool is_ahead) {
    struct rt_pattern *whole = p->whole, *outer = p->pattern, *own = program_new(whole->is_pcre);
    const struct rt_bytes text = p->rest;
    own->is_backward = is_ahead;
    p->pattern = own;
    group_body_parse(p, p->flags);
    p->pattern = outer;
    p->lookaround_steps += own->step_count;
    if (whole->lookaround_count == LOOKAROUNDS_MAX) fail(p, RT_ETOOBIG);
    if (p->err) return rt_pattern_free(own);
    program_end(own);
    if (!whole->lookarounds)
        whole->lookarounds = rt_alloc_zero(LOOKAROUNDS_MAX, sizeof(struct rt_pattern *));
    p->lookaround_texts[whole->lookaround_count] = RT_BYTES(text.data, text.size - p->rest.size);
    whole->lookarounds[whole->lookaround_count++] = own;
}

// All repetitions of a lookaround share one program.
static void lookaround_parse(struct parser *p, bool is_ahead, bool is_wanted) {
    size_t n = 0;
    while (n < p->whole->lookaround_count && p->lookaround_texts[n].data != p->rest.data) n++;
    if (n < p->whole->lookaround_count) {
        p->rest = rt_bytes_skip(p->rest, p->lookaround_texts[n].size);
    } else {
        lookaround_compile(p, is_ahead);
        n = p->whole->lookaround_count - 1;
    }
    if (!p->err) assertion_add(p, (uint32_t)AT_LOOKAROUND << n, is_wanted);
}

// Parses letters such as "i" or "s-i". Returns false if there are none.
static bool flags_parse(struct parser *p) {
    bool is_on = true, is_there = false;
    for (;; is_there = true) {
        if (is_on && prefix_skip(p, "-")) is_on = false;
        const unsigned flag = prefix_skip(p, "i") ? IGNORES_CASE : 0;
        const unsigned meant = !flag && prefix_skip(p, "s") ? DOT_TAKES_ALL : flag;
        if (!meant) return is_there;
        p->flags = is_on ? p->flags | meant : p->flags & ~meant;
    }
}

static void group_parse(struct parser *p) {
    static const char *const lookarounds[] = {"=", "!", "<=", "<!"};
    const unsigned outer_flags = p->flags;
    if (!prefix_skip(p, "?")) return group_body_parse(p, outer_flags);
    for (size_t i = 0; p->whole->is_search && i < sizeof(lookarounds) / sizeof(*lookarounds); i++) {
        if (prefix_skip(p, lookarounds[i]))
            return lookaround_parse(p, lookarounds[i][0] != '<', !strchr(lookarounds[i], '!'));
    }
    bool has_name =
        prefix_skip(p, "P<") || (prefix_skip(p, "<") && !next_is(p, '=') && !next_is(p, '!'));
    while (has_name && p->rest.size && !prefix_skip(p, ">")) p->rest = rt_bytes_skip(p->rest, 1);
    // Such flags hold up to the end of the enclosing group.
    if (!has_name && p->whole->is_search && flags_parse(p) && prefix_skip(p, ")")) return;
    if (!has_name && !prefix_skip(p, ":")) return fail(p, RT_EUNSUPPORTED);
    group_body_parse(p, outer_flags);
}

static bool anchor_parse(struct parser *p) {
    static const struct {
        const char *text;
        uint32_t bit;
        bool is_wanted;
    } anchors[] = {{"^", AT_BEGIN, true},      {"$", AT_END, true},
                   {"\\A", AT_BEGIN, true},    {"\\Z", AT_END, true},
                   {"\\z", AT_VERY_END, true}, {"\\b", AT_BOUNDARY, true},
                   {"\\B", AT_BOUNDARY, false}};
    for (size_t i = 0; i < sizeof(anchors) / sizeof(*anchors); i++) {
        if ((anchors[i].text[1] && !p->whole->is_search) || !prefix_skip(p, anchors[i].text))
            continue;
        assertion_add(p, anchors[i].bit, anchors[i].is_wanted);
        return true;
    }
    return false;
}

static void atom_parse(struct parser *p) {
    size_t begin = p->pattern->range_count;
    if (!p->is_quoted && prefix_skip(p, "\\Q")) p->is_quoted = true;
    if (p->pattern->is_pcre && (p->is_quoted || next_is(p, '{'))) return fail(p, RT_EUNSUPPORTED);
    if (p->is_quoted && prefix_skip(p, "\\E")) {
        p->is_quoted = false;
        return;
    }
    if (!p->rest.size) return;  // \Q at the end of the pattern
    bool is_meant = !p->is_quoted;
    if (is_meant && anchor_parse(p)) return;
    uint32_t found = char_read(p->pattern, &p->rest);
    if (is_meant && found == '(') return group_parse(p);
    if (is_meant && found == '[') return set_parse(p);
    if (is_meant && (found == '*' || found == '+' || found == '?')) return fail(p, RT_EINVAL);
    if (is_meant && found == '.') {
        if (!(p->flags & DOT_TAKES_ALL)) range_add(p, '\n', '\n');
        return char_set_step_add(p, begin, true);
    }
    if (!is_meant || found != '\\' || !escape_parse(p, &found)) range_add(p, found, found);
    char_set_step_add(p, begin, false);
}

static bool number_parse(struct parser *p, unsigned *number) {
    bool is_there = false;
    *number = 0;
    while (p->rest.size && p->rest.data[0] >= '0' && p->rest.data[0] <= '9') {
        *number = 10 * *number + (unsigned)(p->rest.data[0] - '0');
        p->rest = rt_bytes_skip(p->rest, 1);
        is_there = true;
        if (*number > COUNT_MAX) fail(p, RT_ETOOBIG);
        if (p->err) return false;
    }
    return is_there;
}

struct times {  // high 0: no upper limit
    unsigned low, high;
};

// Parses what follows the opening brace.
static bool bounds_parse(struct parser *p, struct times *times) {
    if (!number_parse(p, &times->low)) return false;
    times->high = times->low;
    if (prefix_skip(p, "}")) return times->high > 0;
    times->high = 0;
    if (!prefix_skip(p, ",")) return false;
    if (prefix_skip(p, "}")) return true;
    return number_parse(p, &times->high) && prefix_skip(p, "}") && times->high &&
           times->high >= times->low;
}

// Parses a quantifier. Returns false when there is none.
static bool quantifier_parse(struct parser *p, struct times *times) {
    *times = (struct times){0};
    if (p->is_quoted || p->err) return false;
    if (prefix_skip(p, "*")) return true;
    times->low = 1;
    if (prefix_skip(p, "+")) return true;
    *times = (struct times){.high = 1};
    if (prefix_skip(p, "?")) return true;
    if (!prefix_skip(p, "{")) return false;
    if (!bounds_parse(p, times)) fail(p, RT_EINVAL);
    return true;
}

// Parses the atom once more, to compile another repetition of it.
static void atom_repeat(struct parser *p, struct rt_bytes text, size_t atom_size) {
    struct rt_bytes rest = p->rest;
    p->whole->repeated_bytes += atom_size + 1;
    if (p->whole->repeated_bytes > REPEATED_BYTES_MAX) return fail(p, RT_ETOOBIG);
    p->rest = text;
    atom_parse(p);
    p->rest = rest;
}

static void quantified_parse(struct parser *p) {
    struct rt_bytes text = p->rest;
    size_t begin = p->pattern->step_count;
    struct times times;
    atom_parse(p);
    size_t atom_size = text.size - p->rest.size;
    if (!quantifier_parse(p, &times)) return;
    unsigned low = times.low, high = times.high;
    // Lazy and possessive quantifiers make no difference when the whole text must match.
    if (!prefix_skip(p, "?") && prefix_skip(p, "+") && p->pattern->is_pcre)
        fail(p, RT_EUNSUPPORTED);
    for (unsigned i = 1; i < low && !p->err; i++) atom_repeat(p, text, atom_size);
    if (high && high == low) return;
    if (low) begin = p->pattern->step_count;
    if (low) atom_repeat(p, text, atom_size);
    if (!high) {  // no upper limit: a loop
        size_t size = p->pattern->step_count - begin;
        step_insert(p, begin, STEP_FORK, 1, size + 2);
        step_insert(p, p->pattern->step_count, STEP_JUMP, -(size + 1), 0);
        return;
    }
    for (unsigned i = low; i < high && !p->err; i++) {  // each remaining repetition is optional
        if (i > low) begin = p->pattern->step_count;
        if (i > low) atom_repeat(p, text, atom_size);
        step_insert(p, begin, STEP_FORK, 1, p->pattern->step_count - begin + 1);
    }
}

static void alternation_parse(struct parser *p) {
    size_t begin = p->pattern->step_count;
    while (!p->err && p->rest.size && (p->is_quoted || (!next_is(p, '|') && !next_is(p, ')')))) {
        const size_t middle = p->pattern->step_count;
        quantified_parse(p);
        if (p->pattern->is_backward) steps_rotate(p->pattern, begin, middle);
    }
    if (!prefix_skip(p, "|")) return;
    step_insert(p, begin, STEP_FORK, 1, p->pattern->step_count - begin + 2);
    size_t jump = p->pattern->step_count;
    step_insert(p, jump, STEP_JUMP, 0, 0);
    if (++p->depth > DEPTH_MAX) return fail(p, RT_ETOOBIG);
    alternation_parse(p);
    p->depth--;
    if (!p->err) p->pattern->steps[jump].x = (int32_t)(p->pattern->step_count - jump);
}

static const char *parse_error_text(const struct parser *p) {
    if (p->err == RT_EUNSUPPORTED) return "it has an unsupported construct";
    if (p->err != RT_ETOOBIG) return "it is no regular expression";
    return p->whole->lookaround_count ? "it has too many repetitions or lookarounds"
                                      : "it has too many repetitions";
}

struct rt_pattern *rt_pattern_compile(struct rt_bytes text, bool is_search, bool is_pcre,
                                      const char **fault) {
    struct rt_pattern *pattern = program_new(is_pcre);
    struct parser p = {.whole = pattern, .pattern = pattern, .rest = text};
    pattern->is_search = is_search;
    alternation_parse(&p);
    if (p.rest.size) fail(&p, RT_EINVAL);  // unmatched closing bracket
    if (p.lookaround_steps + pattern->step_count > ALL_STEPS_MAX) fail(&p, RT_ETOOBIG);
    if (p.err) {
        *fault = parse_error_text(&p);
        rt_pattern_free(pattern);
        return NULL;
    }
    program_end(pattern);
    return pattern;
}
