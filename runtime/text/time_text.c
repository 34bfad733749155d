#include "runtime/text/time_text.h"

#include <inttypes.h>
#include <stdio.h>

#define DAY_MS UINT64_C(86400000)

// Years begin in March here, so that the leap day is the last day of a year. The calendar repeats
// after 400 years.
enum { ERA_DAYS = 146097, DAYS_BEFORE_1970 = 719468 };

char *rt_time_print(uint64_t ms, char text[RT_TIME_TEXT_SIZE]) {
    uint64_t days = ms / DAY_MS + DAYS_BEFORE_1970, rest = ms % DAY_MS;
    uint64_t era = days / ERA_DAYS, day = days % ERA_DAYS;
    uint64_t year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
    day -= 365 * year + year / 4 - year / 100;
    uint64_t month = (5 * day + 2) / 153;
    day -= (153 * month + 2) / 5;
    year += 400 * era + (month >= 10);
    month = month < 10 ? month + 3 : month - 9;
    snprintf(text, RT_TIME_TEXT_SIZE,
             "%04" PRIu64 "-%02" PRIu64 "-%02" PRIu64 "T%02" PRIu64 ":%02" PRIu64 ":%02" PRIu64
             ".%03" PRIu64 "Z",
             year, month, day + 1, rest / 3600000, rest / 60000 % 60, rest / 1000 % 60,
             rest % 1000);
    return text;
}

// Reads exactly `digits` digits and checks the bounds.
static uint64_t number_read(struct rt_reader *r, unsigned digits, uint64_t least, uint64_t most) {
    uint64_t value = 0;
    for (unsigned i = 0; i < digits; i++) {
        uint8_t c = rt_read_u8(r);
        if (c < '0' || c > '9') rt_reader_fail(r);
        value = 10 * value + (uint64_t)(c - '0');
    }
    if (value < least || value > most) rt_reader_fail(r);
    return rt_reader_failed(r) ? least : value;
}

static void char_expect(struct rt_reader *r, uint8_t c) {
    if (rt_read_u8(r) != c) rt_reader_fail(r);
}

static bool char_skip_if_next(struct rt_reader *r, uint8_t c) {
    if (!rt_reader_left(r) || *r->at != c) return false;
    char_expect(r, c);
    return true;
}

static uint64_t month_days(uint64_t year, uint64_t month) {
    bool is_leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    if (month == 2) return is_leap ? 29 : 28;
    return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31;
}

// Returns the number of days since 1970.
static uint64_t date_read_days(struct rt_reader *r) {
    uint64_t year = number_read(r, 4, 1970, 9999);
    char_expect(r, '-');
    uint64_t month = number_read(r, 2, 1, 12);
    char_expect(r, '-');
    uint64_t day = number_read(r, 2, 1, month_days(year, month));
    uint64_t march_year = month > 2 ? year : year - 1;
    uint64_t march_month = month > 2 ? month - 3 : month + 9;
    return 365 * march_year + march_year / 4 - march_year / 100 + march_year / 400 +
           (153 * march_month + 2) / 5 + day - 1 - DAYS_BEFORE_1970;
}

static uint64_t hours_and_minutes_read(struct rt_reader *r, uint64_t hours_max) {
    uint64_t hours = number_read(r, 2, 0, hours_max);
    char_expect(r, ':');
    return (60 * hours + number_read(r, 2, 0, 59)) * 60000;
}

static uint64_t fraction_ms(struct rt_reader *r) {
    uint64_t ms = 0, unit = 100;
    for (; rt_reader_left(r) && *r->at >= '0' && *r->at <= '9'; unit /= 10)
        ms += unit * number_read(r, 1, 0, 9);
    return ms;
}

rt_err rt_time_parse(struct rt_bytes text, uint64_t *ms) {
    struct rt_reader r = rt_reader_over(text);
    uint64_t days = date_read_days(&r);
    char_expect(&r, 'T');
    uint64_t time = days * DAY_MS + hours_and_minutes_read(&r, 23);
    if (char_skip_if_next(&r, ':')) time += 1000 * number_read(&r, 2, 0, 59);
    if (char_skip_if_next(&r, '.')) time += fraction_ms(&r);
    if (!char_skip_if_next(&r, 'Z')) {
        bool is_east = char_skip_if_next(&r, '+');
        if (!is_east) char_expect(&r, '-');
        uint64_t offset = hours_and_minutes_read(&r, 18);
        if (is_east && offset > time) return RT_EINVAL;
        time = is_east ? time - offset : time + offset;
    }
    if (!rt_reader_done(&r)) return RT_EINVAL;
    *ms = time;
    return RT_OK;
}
