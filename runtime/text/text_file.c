#include "runtime/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/small_file.h"
#include "runtime/utf8.h"

enum { PIECE_SIZE = 64 << 10 };

// DECODING

static bool is_surrogate(uint32_t unit, uint32_t first) {
    return unit >= first && unit < first + 0x400;
}

static bool utf16_convert(struct rt_bytes units, bool is_big_endian, struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(units);
    while (rt_reader_left(&r)) {
        uint8_t character[RT_UTF8_SIZE_MAX];
        uint32_t code = is_big_endian ? rt_read_be16(&r) : rt_read_le16(&r);
        if (code == 0 || is_surrogate(code, 0xdc00)) return false;  // UTF-32 has such zeroes
        if (is_surrogate(code, 0xd800)) {
            uint32_t low = is_big_endian ? rt_read_be16(&r) : rt_read_le16(&r);
            if (!is_surrogate(low, 0xdc00)) return false;
            code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        }
        rt_buf_append(out, RT_BYTES(character, rt_utf8_encode(code, character)));
    }
    return true;
}

static bool has_mark(struct rt_bytes bytes) {
    return rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xef\xbb\xbf")) ||
           rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xff\xfe")) ||
           rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\xfe\xff")) ||
           rt_bytes_starts_with(bytes, RT_BYTES_LITERAL("\0\0\xfe\xff"));
}

// Without a mark, UTF-16 is recognized by its first two characters, if they are ASCII.
static bool begins_as_utf16(struct rt_bytes bytes, size_t zero_at) {
    if (bytes.size < 4 || bytes.size % 2) return false;
    for (size_t i = 0; i < 4; i++) {
        uint8_t byte = bytes.data[i];
        if (i % 2 == zero_at ? byte != 0 : byte < '\t' || byte > '~') return false;
    }
    return true;
}

bool rt_text_is_marked(struct rt_bytes bytes) {
    return has_mark(bytes) || begins_as_utf16(bytes, 0) || begins_as_utf16(bytes, 1);
}

rt_err rt_text_decode(struct rt_buf *text, struct rt_why *why) {
    struct rt_bytes given = rt_buf_bytes(text);
    size_t at = has_mark(given) ? 3 : 0, size = 0;  // A mark has three bytes in UTF-8.
    if (rt_text_is_marked(given) && given.data[0] != 0xef) {
        struct rt_buf converted = {0};
        if (!utf16_convert(given, given.data[0] == 0xfe || given.data[0] == 0, &converted)) {
            rt_buf_fini(&converted);
            return rt_why_set(why, RT_EINVAL,
                              "the text is damaged UTF-16, or UTF-32; save it as UTF-8");
        }
        rt_buf_fini(text);
        *text = converted;
    }
    if (!at && text->size && !memchr(text->data, '\r', text->size)) at = size = text->size;
    for (; at < text->size; at++) {
        bool ends_line =
            text->data[at] == '\r' && at + 1 < text->size && text->data[at + 1] == '\n';
        if (!ends_line) text->data[size++] = text->data[at];
    }
    text->size = size;
    rt_buf_reserve(text, 1);
    text->data[size] = '\0';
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
