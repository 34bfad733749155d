#include "runtime/text/pattern.h"

#include <string.h>

#include "runtime/mem.h"
#include "runtime/utf8.h"

// Patterns may come from clients, so matching must be fast for every pattern: its time is
// proportional to pattern size times text size. All possible positions in the pattern are followed
// at the same time (Thompson's algorithm) instead of by backtracking.
enum { STEPS_MAX = 2000, RANGES_MAX = 2000, DEPTH_MAX = 100, COUNT_MAX = 1000 };
// Each repetition parses its atom again. Empty ones, as in ((){1000}){1000}, add no steps, so the
// bytes that are parsed again have a limit of their own.
enum { REPEATED_BYTES_MAX = 50000 };
#define CODE_MAX UINT32_C(0x10ffff)

// A pattern is compiled to a program. Jumps are relative, so parts of the program can be moved.
enum step_kind {
    STEP_RANGES,  // matches a character in one of the y ranges that start at ranges[x]
    STEP_OTHERS,  // matches a character in none of them
    STEP_FORK,    // continues at both x and y, relative to this step
    STEP_JUMP,    // continues at x, relative to this step
    STEP_BEGIN,   // matches only at the beginning; STEP_END: only at the end of the text
    STEP_END,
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
    bool is_pcre;
};

// CHARACTERS. Bytes that are not valid UTF-8 are treated as single characters.

static uint32_t char_read(const struct rt_pattern *pattern, struct rt_bytes *text) {
    uint32_t found = text->data[0];
    size_t size = pattern->is_pcre ? 1 : rt_utf8_decode(*text, &found);
    *text = rt_bytes_skip(*text, size ? size : 1);
    return found;
}

// COMPILING

struct parser {
    struct rt_pattern *pattern;
    struct rt_bytes rest;
    unsigned depth;
    bool is_quoted;  // between \Q and \E
    rt_err err;
};

static void fail(struct parser *p, rt_err err) {
    if (!p->err) p->err = err;
}

static bool next_is(const struct parser *p, char wanted) {
    return !p->err && p->rest.size && p->rest.data[0] == (uint8_t)wanted;
}

static bool take(struct parser *p, const char *wanted) {
    bool is_there = !p->err && rt_bytes_starts_with(p->rest, rt_bytes_of(wanted));
    if (is_there) p->rest = rt_bytes_skip(p->rest, strlen(wanted));
    return is_there;
}

// Inserts a step at an index and moves the later steps.
static void step_put(struct parser *p, size_t at, enum step_kind kind, size_t x, size_t y) {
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

// Adds one step for the ranges that were added since `begin`.
static void ranges_end(struct parser *p, size_t begin, bool is_negated) {
    struct rt_pattern *pattern = p->pattern;
    step_put(p, pattern->step_count, is_negated ? STEP_OTHERS : STEP_RANGES, begin,
             pattern->range_count - begin);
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
static bool class_take(struct parser *p, uint32_t name) {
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
static bool escape_take(struct parser *p, uint32_t *found) {
    static const char plain[] = "tnrf", meant[] = "\t\n\r\f";
    if (!p->rest.size) {
        fail(p, RT_EINVAL);
        return false;
    }
    *found = char_read(p->pattern, &p->rest);
    const char *known = *found < 128 && *found ? strchr(plain, (int)*found) : NULL;
    bool is_name = (*found >= 'a' && *found <= 'z') || (*found >= 'A' && *found <= 'Z') ||
                   (*found >= '0' && *found <= '9');
    if (known) *found = (uint32_t)meant[known - plain];
    if (known || !is_name) return false;
    if (class_take(p, *found)) return true;
    fail(p, RT_EUNSUPPORTED);
    return false;
}

static void set_take(struct parser *p) {
    size_t begin = p->pattern->range_count;
    bool is_negated = take(p, "^"), is_first = true;
    for (; !p->err && (is_first || !next_is(p, ']')); is_first = false) {
        if (!p->rest.size) return fail(p, RT_EINVAL);
        // Nested sets are not supported.
        if (next_is(p, '[') || take(p, "&&")) return fail(p, RT_EUNSUPPORTED);
        uint32_t first = char_read(p->pattern, &p->rest), last;
        if (first == '\\' && escape_take(p, &first)) continue;
        last = first;
        if (next_is(p, '-') && p->rest.size > 1 && p->rest.data[1] != ']') {
            (void)take(p, "-");
            last = char_read(p->pattern, &p->rest);
            if (last == '\\' && escape_take(p, &last)) fail(p, RT_EINVAL);
        }
        range_add(p, first, last);
    }
    (void)take(p, "]");
    ranges_end(p, begin, is_negated);
}

static void choices_take(struct parser *p);

static void group_take(struct parser *p) {
    if (take(p, "?")) {
        bool has_name = take(p, "P<") || (take(p, "<") && !next_is(p, '=') && !next_is(p, '!'));
        while (has_name && p->rest.size && !take(p, ">")) p->rest = rt_bytes_skip(p->rest, 1);
        if (!has_name && !take(p, ":")) return fail(p, RT_EUNSUPPORTED);
    }
    if (++p->depth > DEPTH_MAX) return fail(p, RT_ETOOBIG);
    choices_take(p);
    p->depth--;
    if (!take(p, ")")) fail(p, RT_EINVAL);
}

static void atom_take(struct parser *p) {
    size_t begin = p->pattern->range_count, end = p->pattern->step_count;
    if (!p->is_quoted && take(p, "\\Q")) p->is_quoted = true;
    if (p->pattern->is_pcre && (p->is_quoted || next_is(p, '{'))) return fail(p, RT_EUNSUPPORTED);
    if (p->is_quoted && take(p, "\\E")) {
        p->is_quoted = false;
        return;
    }
    if (!p->rest.size) return;  // \Q at the end of the pattern
    uint32_t found = char_read(p->pattern, &p->rest);
    bool is_meant = !p->is_quoted;
    if (is_meant && found == '(') return group_take(p);
    if (is_meant && found == '[') return set_take(p);
    if (is_meant && found == '^') return step_put(p, end, STEP_BEGIN, 0, 0);
    if (is_meant && found == '$') return step_put(p, end, STEP_END, 0, 0);
    if (is_meant && (found == '*' || found == '+' || found == '?')) return fail(p, RT_EINVAL);
    if (is_meant && found == '.') {
        range_add(p, '\n', '\n');
        return ranges_end(p, begin, true);
    }
    if (!is_meant || found != '\\' || !escape_take(p, &found)) range_add(p, found, found);
    ranges_end(p, begin, false);
}

static bool number_take(struct parser *p, unsigned *number) {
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
static bool bounds_take(struct parser *p, struct times *times) {
    if (!number_take(p, &times->low)) return false;
    times->high = times->low;
    if (take(p, "}")) return times->high > 0;
    times->high = 0;
    if (!take(p, ",")) return false;
    if (take(p, "}")) return true;
    return number_take(p, &times->high) && take(p, "}") && times->high && times->high >= times->low;
}

// Parses a quantifier. Returns false when there is none.
static bool times_take(struct parser *p, struct times *times) {
    *times = (struct times){0};
    if (p->is_quoted || p->err) return false;
    if (take(p, "*")) return true;
    times->low = 1;
    if (take(p, "+")) return true;
    *times = (struct times){.high = 1};
    if (take(p, "?")) return true;
    if (!take(p, "{")) return false;
    if (!bounds_take(p, times)) fail(p, RT_EINVAL);
    return true;
}

// Parses the atom once more, to compile another repetition of it.
static void atom_again(struct parser *p, struct rt_bytes text, size_t atom_size) {
    struct rt_bytes rest = p->rest;
    p->pattern->repeated_bytes += atom_size + 1;
    if (p->pattern->repeated_bytes > REPEATED_BYTES_MAX) return fail(p, RT_ETOOBIG);
    p->rest = text;
    atom_take(p);
    p->rest = rest;
}

static void piece_take(struct parser *p) {
    struct rt_bytes text = p->rest;
    size_t begin = p->pattern->step_count;
    struct times times;
    atom_take(p);
    size_t atom_size = text.size - p->rest.size;
    if (!times_take(p, &times)) return;
    unsigned low = times.low, high = times.high;
    // Lazy and possessive quantifiers make no difference when the whole text must match.
    if (!take(p, "?") && take(p, "+") && p->pattern->is_pcre) fail(p, RT_EUNSUPPORTED);
    for (unsigned i = 1; i < low && !p->err; i++) atom_again(p, text, atom_size);
    if (high && high == low) return;
    if (low) begin = p->pattern->step_count;
    if (low) atom_again(p, text, atom_size);
    if (!high) {  // no upper limit: a loop
        size_t size = p->pattern->step_count - begin;
        step_put(p, begin, STEP_FORK, 1, size + 2);
        step_put(p, p->pattern->step_count, STEP_JUMP, -(size + 1), 0);
        return;
    }
    for (unsigned i = low; i < high && !p->err; i++) {  // each remaining repetition is optional
        if (i > low) begin = p->pattern->step_count;
        if (i > low) atom_again(p, text, atom_size);
        step_put(p, begin, STEP_FORK, 1, p->pattern->step_count - begin + 1);
    }
}

static void choices_take(struct parser *p) {
    size_t begin = p->pattern->step_count;
    while (!p->err && p->rest.size && (p->is_quoted || (!next_is(p, '|') && !next_is(p, ')'))))
        piece_take(p);
    if (!take(p, "|")) return;
    step_put(p, begin, STEP_FORK, 1, p->pattern->step_count - begin + 2);
    size_t jump = p->pattern->step_count;
    step_put(p, jump, STEP_JUMP, 0, 0);
    if (++p->depth > DEPTH_MAX) return fail(p, RT_ETOOBIG);
    choices_take(p);
    p->depth--;
    if (!p->err) p->pattern->steps[jump].x = (int32_t)(p->pattern->step_count - jump);
}

// MATCHING

// Steps where a match may continue, each at most once.
struct places {
    uint16_t *steps;
    size_t count;
};

struct matching {
    const struct step *steps;
    struct places places[2];
    uint64_t *seen;  // the round in which a step was last added
    uint16_t *stack;
    uint64_t round;
    uint64_t work;         // steps and ranges that were looked at, since it was last taken
    struct rt_bytes rest;  // of the text
    unsigned now;          // index of the places at the beginning of `rest`
    bool at_begin, at_end;
};

// For each step, `seen` has one item and `lists` has four.
static void matching_init(struct matching *m, const struct rt_pattern *pattern, uint64_t *seen,
                          uint16_t *lists) {
    size_t count = pattern->step_count;
    memset(seen, 0, count * sizeof(*seen));
    *m = (struct matching){.steps = pattern->steps, .seen = seen};
    m->places[0].steps = lists;
    m->places[1].steps = lists + count;
    m->stack = lists + 2 * count;  // has room for twice as many
}

static struct matching *matching_new(const struct rt_pattern *pattern) {
    struct matching *m = rt_alloc(sizeof(*m) + pattern->step_count * (sizeof(uint64_t) + 8));
    uint64_t *seen = (uint64_t *)(m + 1);
    matching_init(m, pattern, seen, (uint16_t *)(seen + pattern->step_count));
    return m;
}

// Adds a step, or the steps that can be reached from it without reading a character.
static void place_add(struct matching *m, struct places *places, size_t first) {
    size_t depth = 0;
    m->stack[depth++] = (uint16_t)first;
    while (depth) {
        size_t at = m->stack[--depth];
        const struct step *step = &m->steps[at];
        m->work++;
        if (m->seen[at] == m->round) continue;
        m->seen[at] = m->round;
        bool leads_on = step->kind == STEP_FORK || step->kind == STEP_JUMP;
        bool passes =
            (step->kind == STEP_BEGIN && m->at_begin) || (step->kind == STEP_END && m->at_end);
        if (leads_on) m->stack[depth++] = (uint16_t)((int32_t)at + step->x);
        if (step->kind == STEP_FORK) m->stack[depth++] = (uint16_t)((int32_t)at + step->y);
        if (passes) m->stack[depth++] = (uint16_t)(at + 1);
        if (step->kind == STEP_RANGES || step->kind == STEP_OTHERS || step->kind == STEP_MATCH)
            places->steps[places->count++] = (uint16_t)at;
    }
}

static void round_begin(struct matching *m, struct places *places, bool at_begin, bool at_end) {
    m->round++;
    m->at_begin = at_begin;
    m->at_end = at_end;
    places->count = 0;
}

static bool step_takes(const struct rt_pattern *pattern, const struct step *step,
                       uint32_t character) {
    if (step->kind == STEP_MATCH) return false;
    for (int32_t i = step->x; i < step->x + step->y; i++) {
        if (character >= pattern->ranges[i].first && character <= pattern->ranges[i].last)
            return step->kind == STEP_RANGES;
    }
    return step->kind == STEP_OTHERS;
}

static bool is_end(const struct rt_pattern *pattern, struct rt_bytes rest) {
    return !rest.size || (pattern->is_pcre && rest.size == 1 && rest.data[0] == '\n');
}

static void matching_begin(struct matching *m, const struct rt_pattern *pattern,
                           struct rt_bytes name) {
    m->rest = name;
    round_begin(m, &m->places[m->now], true, is_end(pattern, name));
    place_add(m, &m->places[m->now], 0);
}

static void character_match(const struct rt_pattern *pattern, struct matching *m) {
    const struct places *now = &m->places[m->now];
    struct places *next = &m->places[m->now ^= 1];
    uint32_t character = char_read(pattern, &m->rest);
    round_begin(m, next, false, is_end(pattern, m->rest));
    for (size_t i = 0; i < now->count; i++) {
        size_t at = now->steps[i];
        m->work += 1 + (uint64_t)pattern->steps[at].y;
        if (step_takes(pattern, &pattern->steps[at], character)) place_add(m, next, at + 1);
    }
}

static enum rt_pattern_result matching_continue(struct matching *m,
                                                const struct rt_pattern *pattern, int64_t *work) {
    while (m->rest.size && m->places[m->now].count && (int64_t)m->work < *work)
        character_match(pattern, m);
    const struct places *now = &m->places[m->now];
    *work -= (int64_t)m->work;
    m->work = 0;
    if (m->rest.size) return now->count ? RT_PATTERN_UNDECIDED : RT_PATTERN_DIFFERS;
    for (size_t i = 0; i < now->count; i++) {
        if (pattern->steps[now->steps[i]].kind == STEP_MATCH) return RT_PATTERN_MATCHES;
    }
    return RT_PATTERN_DIFFERS;
}

void rt_pattern_begin(const struct rt_pattern *pattern, struct rt_bytes name) {
    matching_begin(pattern->matching, pattern, name);
}

enum rt_pattern_result rt_pattern_continue(const struct rt_pattern *pattern, int64_t *work) {
    return matching_continue(pattern->matching, pattern, work);
}

bool rt_pattern_matches(const struct rt_pattern *pattern, struct rt_bytes name) {
    uint64_t seen[STEPS_MAX + 1];
    uint16_t lists[4 * (STEPS_MAX + 1)];
    int64_t work = INT64_MAX;
    struct matching m;
    matching_init(&m, pattern, seen, lists);
    matching_begin(&m, pattern, name);
    return matching_continue(&m, pattern, &work) == RT_PATTERN_MATCHES;
}

// LIFE

static const char *fault_of(rt_err err) {
    if (err == RT_ETOOBIG) return "it has too many repetitions";
    return err == RT_EUNSUPPORTED ? "it has an unsupported construct" : "it is none";
}

static rt_err pattern_open(const char *text, bool is_pcre, struct rt_pattern **opened,
                           struct rt_why *why) {
    struct rt_pattern *pattern = RT_NEW(struct rt_pattern);
    pattern->is_pcre = is_pcre;
    struct parser p = {.pattern = pattern, .rest = rt_bytes_of(text)};
    pattern->steps = rt_alloc((STEPS_MAX + 1) * sizeof(struct step));
    pattern->ranges = rt_alloc(RANGES_MAX * sizeof(struct range));
    choices_take(&p);
    if (p.rest.size) fail(&p, RT_EINVAL);  // unmatched closing bracket
    if (p.err) {
        rt_pattern_free(pattern);
        return rt_why_set(why, RT_EINVAL, "the expression '%s': %s", text, fault_of(p.err));
    }
    pattern->steps[pattern->step_count++] = (struct step){.kind = STEP_MATCH};
    pattern->steps = rt_realloc(pattern->steps, pattern->step_count * sizeof(struct step));
    pattern->ranges =
        rt_realloc(pattern->ranges, (pattern->range_count + 1) * sizeof(struct range));
    pattern->matching = matching_new(pattern);
    *opened = pattern;
    return RT_OK;
}

rt_err rt_pattern_open(const char *text, struct rt_pattern **pattern, struct rt_why *why) {
    return pattern_open(text, false, pattern, why);
}

rt_err rt_pattern_open_pcre(const char *text, struct rt_pattern **pattern, struct rt_why *why) {
    return pattern_open(text, true, pattern, why);
}

size_t rt_pattern_size(const struct rt_pattern *pattern) {
    return sizeof(*pattern) + sizeof(struct matching) +
           pattern->range_count * sizeof(struct range) +
           pattern->step_count * (sizeof(struct step) + sizeof(uint64_t) + 8);
}

size_t rt_pattern_repeated_bytes(const struct rt_pattern *pattern) {
    return pattern->repeated_bytes;
}

void rt_pattern_free(struct rt_pattern *pattern) {
    if (!pattern) return;
    rt_free(pattern->steps);
    rt_free(pattern->ranges);
    rt_free(pattern->matching);
    rt_free(pattern);
}
