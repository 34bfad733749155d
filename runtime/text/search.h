// A pattern that may match any part of a name, as those of RabbitMQ do. Pure, and linear in the
// name's length. Any number of threads may match with one pattern.
//
// The syntax is that of pattern.h, and the two forms by which such patterns exclude names:
// lookaheads after a leading ^, as in ^(?!amq\.).*, and lookbehinds before a final $, as in
// .*(?<!\.dlq)$.
#ifndef GEMINGA_RUNTIME_TEXT_SEARCH_H
#define GEMINGA_RUNTIME_TEXT_SEARCH_H

#include "runtime/bytes.h"

enum { RT_SEARCH_SIZE_MAX = 1024 };

struct rt_search;
// Returns NULL if the pattern is invalid or not supported.
struct rt_search *rt_search_new(struct rt_bytes text, struct rt_why *why);
// The same by rt_pattern_open_pcre.
struct rt_search *rt_search_new_pcre(struct rt_bytes text, struct rt_why *why);
// A pattern with a lookbehind matches no name that ends in LF.
bool rt_search_matches(const struct rt_search *pattern, struct rt_bytes name);
size_t rt_search_size(const struct rt_search *pattern);            // of its memory
size_t rt_search_repeated_bytes(const struct rt_search *pattern);  // as in pattern.h
void rt_search_free(struct rt_search *pattern);                    // accepts NULL

#endif
