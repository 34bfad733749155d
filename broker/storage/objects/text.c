#include "broker/storage/objects/text.h"

#include <stdio.h>
#include <string.h>

#include "runtime/text/time_text.h"

static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
static const char weekdays[] = "ThuFriSatSunMonTueWed";  // 1970 began on a Thursday
enum { DAY_MS = 86400000, ISO_SIZE = sizeof("2026-12-24T08:05:00") - 1 };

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

// TIMES. They are converted from and to the runtime's format, "2026-12-24T08:05:00.000Z".

// Ignores fractions of a second, and whatever else follows the seconds. A leap second, which the
// runtime refuses, counts as the second after it.
uint64_t text_parse_iso_time(const char *text) {
    char whole_seconds[RT_TIME_TEXT_SIZE];
    uint64_t ms;
    if (strlen(text) < ISO_SIZE) return 0;
    const char *second = text + ISO_SIZE - 2;
    const bool is_leap = memcmp(second, "60", 2) == 0;
    snprintf(whole_seconds, sizeof(whole_seconds), "%.*s%.2sZ", ISO_SIZE - 2, text,
             is_leap ? "59" : second);
    if (rt_time_parse(rt_bytes_of(whole_seconds), &ms)) return 0;
    return is_leap ? ms + 1000 : ms;
}

uint64_t text_parse_http_time(const char *text) {
    static const char form[] = "???, ?? ??? ???? ???????? GMT";  // '?' stands for any character
    char iso[RT_TIME_TEXT_SIZE];
    int month = 0;
    for (size_t i = 0; form[i]; i++) {
        if (!text[i] || (form[i] != '?' && form[i] != text[i])) return 0;
    }
    while (month < 12 && memcmp(text + 8, months + 3 * month, 3) != 0) month++;
    snprintf(iso, sizeof(iso), "%.4s-%02d-%.2sT%.8s", text + 12, month + 1, text + 5, text + 17);
    return text_parse_iso_time(iso);
}

void text_print_http_time(struct rt_buf *out, uint64_t ms) {
    char iso[RT_TIME_TEXT_SIZE];
    rt_time_print(ms, iso);
    const int month = 10 * (iso[5] - '0') + (iso[6] - '0');
    rt_buf_print(out, "%.3s, %.2s %.3s %.4s %.8s GMT", weekdays + 3 * (ms / DAY_MS % 7), iso + 8,
                 months + 3 * (month - 1), iso, iso + 11);
}
