#include "broker/storage/objects/text.h"

#include <stdlib.h>
#include <string.h>

static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
static const char weekdays[] = "ThuFriSatSunMonTueWed";  // 1970 began on a Thursday
enum { MS = 1000, DAY_S = 86400, YEAR_MIN = 1970, YEAR_MAX = 9999 };

void text_url_encode(struct rt_buf *out, const char *text, bool has_slashes) {
    for (; *text; text++) {
        char c = *text;
        bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                        (c >= '0' && c <= '9') || strchr("-._~", c) || (has_slashes && c == '/');
        if (is_plain) {
            rt_buf_append(out, RT_BYTES(text, 1));
        } else {
            rt_buf_print(out, "%%%02X", (unsigned char)c);
        }
    }
}

void text_print_hex(struct rt_buf *out, struct rt_bytes bytes) {
    for (size_t i = 0; i < bytes.size; i++) rt_buf_print(out, "%02x", bytes.data[i]);
}

static char lower(char letter) {
    return letter >= 'A' && letter <= 'Z' ? (char)(letter | 32) : letter;
}

bool text_fits_host(const char *text, const char *others) {
    for (const char *at = text; *at; at++) {
        char c = lower(*at);
        if ((c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && !strchr(others, c))
            return false;
    }
    return text[0] != '\0';
}

bool text_starts_with(const char *text, const char *prefix) {
    while (*prefix && lower(*text) == lower(*prefix)) {
        text++;
        prefix++;
    }
    return !*prefix;
}

bool text_equal(const char *a, const char *b) {
    return strlen(a) == strlen(b) && text_starts_with(a, b);
}

// TIMES

struct moment {
    int year, month, day, hour, minute, second;  // month and day from 1
};

// Days since 1970 of the first day of a year.
static int64_t year_begin(int64_t year) {
    int64_t before = year - 1;
    return (year - 1970) * 365 + (before / 4 - before / 100 + before / 400) - (492 - 19 + 4);
}

static int month_days(int year, int month) {
    static const char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool leaps = month == 2 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return days[month - 1] + leaps;
}

static uint64_t moment_ms(const struct moment *moment) {
    if (moment->year < YEAR_MIN || moment->year > YEAR_MAX || moment->month < 1 ||
        moment->month > 12 || moment->day < 1 ||
        moment->day > month_days(moment->year, moment->month) || moment->hour > 23 ||
        moment->minute > 59 || moment->second > 60)
        return 0;
    int64_t days = year_begin(moment->year) + moment->day - 1;
    for (int month = 1; month < moment->month; month++) days += month_days(moment->year, month);
    int64_t seconds = moment->hour * 3600 + moment->minute * 60 + moment->second;
    return (uint64_t)(days * DAY_S + seconds) * MS;
}

// Reads numbers of fixed width: a digit in `form` is one of field '1' to '6', any other character
// stands for itself, '?' for any.
static bool moment_read(const char *text, const char *form, struct moment *moment) {
    int *const fields[] = {&moment->year, &moment->month,  &moment->day,
                           &moment->hour, &moment->minute, &moment->second};
    for (; *form; form++, text++) {
        if (*form >= '1' && *form <= '6') {
            if (*text < '0' || *text > '9') return false;
            int *field = fields[*form - '1'];
            *field = *field * 10 + (*text - '0');
        } else if (!*text || (*form != '?' && *form != *text)) {
            return false;
        }
    }
    return true;
}

uint64_t text_parse_iso_time(const char *text) {
    struct moment moment = {0};
    return moment_read(text, "1111-22-33T44:55:66", &moment) ? moment_ms(&moment) : 0;
}

uint64_t text_parse_http_time(const char *text) {
    struct moment moment = {0};
    if (!moment_read(text, "???, 33 ??? 1111 44:55:66 GMT", &moment)) return 0;
    for (int month = 1; month <= 12; month++) {
        if (memcmp(text + 8, months + 3 * (month - 1), 3) == 0) moment.month = month;
    }
    return moment_ms(&moment);
}

void text_print_http_time(struct rt_buf *out, uint64_t ms) {
    int64_t seconds = (int64_t)(ms / MS), days = seconds / DAY_S, rest = seconds % DAY_S;
    int year = YEAR_MIN, month = 1;
    while (year < YEAR_MAX && year_begin(year + 1) <= days) year++;
    int day = (int)(days - year_begin(year));
    for (; day >= month_days(year, month); month++) day -= month_days(year, month);
    rt_buf_print(out, "%.3s, %02d %.3s %04d %02d:%02d:%02d GMT", weekdays + 3 * (days % 7), day + 1,
                 months + 3 * (month - 1), year, (int)(rest / 3600), (int)(rest / 60 % 60),
                 (int)(rest % 60));
}
