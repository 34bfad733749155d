// Rows of option tables. `at` is the offset of the option's member in the configuration struct, and
// `standard` its default. Further members of struct rt_option may follow the help text:
//
//     #define AT(member) offsetof(struct my_config, member)
//     TEXT_OPTION("serviceUrl", AT(url), "", "Address of a broker.", .also = "url"),
#ifndef GEMINGA_RUNTIME_CONFIG_OPTION_ROWS_H
#define GEMINGA_RUNTIME_CONFIG_OPTION_ROWS_H

#include "runtime/config/config.h"

#define OPTION_ROW(kind, key, at, standard, text, ...) \
    {.name = (key),                                    \
     .type = (kind),                                   \
     .offset = (at),                                   \
     .fallback = (standard),                           \
     .help = (text),                                   \
     __VA_ARGS__}

#define TEXT_OPTION(key, at, standard, ...) \
    OPTION_ROW(RT_OPTION_TEXT, key, at, standard, __VA_ARGS__)
#define BOOL_OPTION(key, at, standard, ...) \
    OPTION_ROW(RT_OPTION_BOOL, key, at, standard, __VA_ARGS__)
#define CHOICE_OPTION(key, at, standard, list, ...) \
    OPTION_ROW(RT_OPTION_CHOICE, key, at, standard, __VA_ARGS__, .choices = (list))
#define INT_OPTION(key, at, standard, least, most, ...) \
    OPTION_ROW(RT_OPTION_INT, key, at, standard, __VA_ARGS__, .min = (least), .max = (most))
#define SIZE_OPTION(key, at, standard, least, most, ...) \
    OPTION_ROW(RT_OPTION_SIZE, key, at, standard, __VA_ARGS__, .min = (least), .max = (most))
#define DURATION_OPTION(key, at, standard, unit, least, most, ...)                    \
    OPTION_ROW(RT_OPTION_DURATION, key, at, standard, __VA_ARGS__, .unit_ns = (unit), \
               .min = (least), .max = (most))

// A struct rt_option_table that has only these rows.
#define OPTION_TABLE(label, rows) \
    {.name = (label), .options = (rows), .count = sizeof(rows) / sizeof((rows)[0])}

#endif
