#include "runtime/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/small_file.h"
#include "runtime/utf8.h"

enum { PIECE_SIZE = 64 << 10 };

// DECODING

#define UTF8_MARK RT_BYTES_LITERAL("\xef\xbb\xbf")

static bool is_utf16(struct rt_bytes bytes) {
    return rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xff\xfe")) ||
           rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xfe\xff"));
}

bool rt_text_is_marked(struct rt_bytes bytes) {
    return is_utf16(bytes) || rt_bytes_starts_with(bytes, UTF8_MARK);
}

// iconv takes the byte order from the mark, and drops the mark.
static bool utf16_convert(struct rt_bytes text, struct rt_buf *out) {
    size_t room = text.size / 2 * 3;
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    if ((intptr_t)converter == -1) return false;
    rt_buf_reserve(out, room);
    char *from = (char *)text.data, *to = (char *)out->data;
    bool is_converted = iconv(converter, &from, &text.size, &to, &room) == 0;
    iconv_close(converter);
    out->size = (size_t)(to - (char *)out->data);
    return is_converted;
}

static bool is_crlf(struct rt_bytes text, size_t at) {
    return text.data[at] == '\r' && at + 1 < text.size && text.data[at + 1] == '\n';
}

// The number of the line in which the first `size` bytes of the text end.
static unsigned line_at(struct rt_bytes text, size_t size) {
    unsigned line = 1;
    for (size_t i = 0; i < size; i++)
        line += text.data[i] == '\n' || (text.data[i] == '\r' && !is_crlf(text, i));
    return line;
}

// Drops the mark of UTF-8 and the CR of each CRLF, and terminates the text.
static void bom_and_cr_strip(struct rt_buf *text) {
    const struct rt_bytes given = rt_buf_bytes(text);
    size_t at = rt_bytes_starts_with(given, UTF8_MARK) ? UTF8_MARK.size : 0;
    for (text->size = 0; at < given.size;) {
        if (is_crlf(given, at)) at++;
        const uint8_t *next = memchr(given.data + at + 1, '\r', given.size - at - 1);
        const size_t size = next ? (size_t)(next - given.data) - at : given.size - at;
        if (text->size < at) memmove(text->data + text->size, given.data + at, size);
        text->size += size;
        at += size;
    }
    rt_buf_reserve(text, 1);
    text->data[text->size] = '\0';
}

rt_err rt_text_decode(struct rt_buf *text, struct rt_why *why) {
    struct rt_buf converted = {0};
    bool is_wide = is_utf16(rt_buf_bytes(text));
    bool is_damaged = is_wide && !utf16_convert(rt_buf_bytes(text), &converted);
    const struct rt_bytes utf8 = rt_buf_bytes(is_wide ? &converted : text);
    // No text has a NUL, while UTF-32 and unmarked UTF-16 are full of them.
    size_t good = rt_utf8_valid_size(utf8);
    if (good) good = strnlen((const char *)utf8.data, good);
    if (is_damaged || good < utf8.size) {
        unsigned line = line_at(utf8, good);
        rt_buf_fini(&converted);
        return rt_why_set(why, RT_EINVAL, "line %u of the file is not text; save it as UTF-8",
                          line);
    }
    if (is_wide) {
        rt_buf_fini(text);
        *text = converted;
    }
    bom_and_cr_strip(text);
    return RT_OK;
}

rt_err rt_text_decode_payloads(struct rt_buf *lines, struct rt_why *why) {
    if (is_utf16(rt_buf_bytes(lines))) return rt_text_decode(lines, why);
    bom_and_cr_strip(lines);
    return RT_OK;
}

// READING

rt_err rt_text_file_read_now(struct rt_machine *machine, const char *path, size_t size_max,
                             struct rt_buf *text, struct rt_why *why) {
    rt_err err = rt_whole_file_read_now(machine, path, size_max, text, why);
    if (err) return err;
    err = rt_text_decode(text, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

static rt_err descriptor_read(int fd, size_t size_max, struct rt_buf *content, struct rt_why *why) {
    for (ssize_t got = 1; got != 0;) {
        rt_buf_reserve(content, PIECE_SIZE);
        got = read(fd, content->data + content->size, PIECE_SIZE);
        int code = errno;
        if (got < 0 && code == EINTR) continue;
        if (got < 0)
            return rt_why_set(why, rt_err_from_errno(code), "cannot be read: %s",
                              strerrordesc_np(code));
        content->size += (size_t)got;
        if (content->size <= size_max) continue;
        bool is_large = size_max >= 1 << 20;
        return rt_why_set(why, RT_ETOOBIG, "larger than the limit of %zu %s",
                          size_max >> (is_large ? 20 : 10), is_large ? "MiB" : "KiB");
    }
    return RT_OK;
}

rt_err rt_text_file_read(const char *path, size_t size_max, struct rt_buf *text,
                         struct rt_why *why) {
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int code = errno;
    rt_buf_clear(text);
    if (fd < 0)
        return rt_why_set(why, rt_err_from_errno(code), "%s: cannot be opened: %s", path,
                          strerrordesc_np(code));
    rt_err err = descriptor_read(fd, size_max, text, why);
    if (!is_stdin) close(fd);
    if (!err) err = rt_text_decode(text, why);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

bool rt_text_file_is_regular(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode);
}
