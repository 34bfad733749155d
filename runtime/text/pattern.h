// Regular expressions, with the syntax that Java and RE2 have in common:
//
//   . [a-z] [^a-z] \d \w \s \D \W \S \Q...\E   ( | ) (?: ) (?<name> )   * + ? {m} {m,} {m,n}   ^ $
//
// A pattern must match a whole name. A search may match any part of it, as the patterns of RabbitMQ
// do, and may also have these, for which only ASCII has letters:
//
//   (?= ) (?! ) (?<= ) (?<! )   (?i) (?s) (?-i) (?i: )   \b \B \A \Z \z
//
// Other flags and escaped letters are refused. For every pattern, matching time is linear in the
// length of the name.
#ifndef GEMINGA_RUNTIME_TEXT_PATTERN_H
#define GEMINGA_RUNTIME_TEXT_PATTERN_H

#include "runtime/bytes.h"

struct rt_pattern;

// Compiles a pattern. Fails with RT_EINVAL, and `why` then says what is wrong with it.
rt_err rt_pattern_open(const char *text, struct rt_pattern **pattern, struct rt_why *why);
// Compiles a pattern that may match anywhere. Returns NULL if it is invalid or unsupported.
enum { RT_SEARCH_SIZE_MAX = 1024 };
struct rt_pattern *rt_search_new(struct rt_bytes text, struct rt_why *why);
// Like rt_search_new, with the meaning that PCRE gives the text outside of its UTF mode: a
// character is a byte, and $ also matches before a final LF. Refuses \Q, possessive and repeated
// quantifiers.
struct rt_pattern *rt_search_new_pcre(struct rt_bytes text, struct rt_why *why);
// Several threads may call this with the same pattern.
bool rt_pattern_matches(const struct rt_pattern *pattern, struct rt_bytes name);
// Like rt_pattern_matches, but incremental, for patterns of clients: one name may take millions of
// steps. The name is borrowed until the result is known. Each call takes about `*work` steps, and
// subtracts them. These two use memory inside the pattern, which then belongs to one loop. They do
// not accept a search.
enum rt_pattern_result { RT_PATTERN_UNDECIDED, RT_PATTERN_MATCHES, RT_PATTERN_DIFFERS };
void rt_pattern_begin(const struct rt_pattern *pattern, struct rt_bytes name);
enum rt_pattern_result rt_pattern_continue(const struct rt_pattern *pattern, int64_t *work);
size_t rt_pattern_size(const struct rt_pattern *pattern);  // of its memory
// Returns how many bytes were parsed again for repetitions: the extra work of compiling.
size_t rt_pattern_repeated_bytes(const struct rt_pattern *pattern);
void rt_pattern_free(struct rt_pattern *pattern);  // accepts NULL

#endif
