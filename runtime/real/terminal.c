// Streams that escape their output replace stdout and stderr, so that no printf can bypass the
// escaping.
#include "runtime/terminal.h"

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "runtime/escape.h"
#include "runtime/utf8.h"

// The lock of `stream` protects the rest.
static struct guard {
    FILE *stream, *terminal;         // NULL: it is no terminal
    uint8_t held[RT_UTF8_SIZE_MAX];  // the beginning of a character whose end was not written yet
    size_t held_size;
} output, errors;

// Returns the number of bytes at the end that begin a character and do not complete it.
static size_t incomplete_utf8_tail_size(struct rt_bytes text) {
    for (size_t size = 1; size < RT_UTF8_SIZE_MAX && size <= text.size; size++) {
        uint8_t c = text.data[text.size - size];
        size_t needed = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : c >= 0xc0 ? 2 : 1;
        if ((c & 0xc0) != 0x80) return needed > size ? size : 0;
    }
    return 0;
}

static ssize_t escaping_stream_write(void *cookie, const char *bytes, size_t size) {
    struct guard *guard = cookie;
    struct rt_buf text = {0}, shown = {0};
    if (size == 0) return 0;
    rt_buf_append(&text, RT_BYTES(guard->held, guard->held_size));
    rt_buf_append(&text, RT_BYTES(bytes, size));
    guard->held_size = incomplete_utf8_tail_size(rt_buf_bytes(&text));
    text.size -= guard->held_size;
    memcpy(guard->held, text.data + text.size, guard->held_size);
    rt_escape_text(&shown, rt_buf_bytes(&text), true);
    bool is_written = !shown.size || fwrite(shown.data, shown.size, 1, guard->terminal) == 1;
    rt_buf_fini(&text);
    rt_buf_fini(&shown);
    return is_written ? (ssize_t)size : 0;
}

static FILE *guard_open(struct guard *guard, FILE *stream, int buffering) {
    if (isatty(fileno(stream)) != 1) return stream;
    guard->terminal = stream;
    guard->stream =
        fopencookie(guard, "w", (cookie_io_functions_t){.write = escaping_stream_write});
    if (!guard->stream) rt_panic("out of memory for the output");
    setvbuf(guard->terminal, NULL, _IONBF, 0);
    setvbuf(guard->stream, NULL, buffering, BUFSIZ);
    return guard->stream;
}

void rt_terminal_guard(void) {
    stdout = guard_open(&output, stdout, _IOLBF);
    stderr = guard_open(&errors, stderr, _IONBF);
}

static ssize_t capture_write(void *text, const char *bytes, size_t size) {
    rt_buf_append(text, RT_BYTES(bytes, size));
    return (ssize_t)size;
}

void rt_terminal_capture_errors(struct rt_buf *text) {
    static FILE *uncaptured;
    assert(!text != !uncaptured);
    FILE *next =
        text ? fopencookie(text, "w", (cookie_io_functions_t){.write = capture_write}) : uncaptured;
    if (!next) rt_panic("out of memory for the output");
    if (!text) fclose(stderr);
    uncaptured = text ? stderr : NULL;
    stderr = next;
}

void rt_terminal_print_inline(FILE *out, struct rt_bytes text) {
    struct rt_buf shown = {0};
    if (out == output.stream || out == errors.stream) {
        rt_escape_text(&shown, text, false);
        text = rt_buf_bytes(&shown);
    }
    if (text.size > 0) fwrite(text.data, 1, text.size, out);
    rt_buf_fini(&shown);
}

void rt_terminal_erase_line(void) {
    if (errors.terminal) fputs("\r\033[K", errors.terminal);
}

// INPUT

enum { LINE_SIZE_MAX = 4096 };  // that of the kernel's line editor

static bool text_show(int terminal, const char *text) {
    struct rt_buf shown = {0};
    rt_escape_text(&shown, rt_bytes_of(text), true);
    bool is_shown = write(terminal, shown.data, shown.size) >= 0;
    rt_buf_fini(&shown);
    return is_shown;
}

// Also returns false if one of the signals is pending. The signal stays pending.
static bool line_await(int terminal, const sigset_t *signals, struct rt_buf *line) {
    struct pollfd events[] = {{.fd = terminal, .events = POLLIN},
                              {.fd = signalfd(-1, signals, SFD_CLOEXEC), .events = POLLIN}};
    rt_buf_reserve(line, LINE_SIZE_MAX);
    ssize_t size = poll(events, 2, -1) > 0 && !events[1].revents
                       ? read(terminal, line->data, LINE_SIZE_MAX)
                       : -1;
    if (events[1].fd >= 0) close(events[1].fd);
    line->size = size > 0 ? (size_t)size : 0;
    return size > 0;
}

rt_err rt_terminal_ask_secret(const char *prompt, struct rt_buf *line, struct rt_why *why) {
    static const int endings[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP, SIGTSTP};
    struct termios before;
    sigset_t signals, former_mask;
    int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    if (terminal < 0 || tcgetattr(terminal, &before)) {
        if (terminal >= 0) close(terminal);
        return rt_why_set(why, RT_ENOTFOUND, "there is no terminal to ask for a password");
    }
    // Blocks these signals until the echo is on again.
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++)
        sigaddset(&signals, endings[i]);
    pthread_sigmask(SIG_BLOCK, &signals, &former_mask);
    struct termios quiet = before;
    quiet.c_lflag = (quiet.c_lflag & ~(tcflag_t)ECHO) | ICANON | ECHONL;
    bool is_read = tcsetattr(terminal, TCSAFLUSH, &quiet) == 0 && text_show(terminal, prompt) &&
                   line_await(terminal, &signals, line);
    tcsetattr(terminal, TCSANOW, &before);
    if (!is_read) text_show(terminal, "\n");
    close(terminal);
    pthread_sigmask(SIG_SETMASK, &former_mask, NULL);
    return is_read ? RT_OK : rt_why_set(why, RT_ECANCELED, "no password was given");
}
