#include "cli/status/status_findings.h"

#include <stdarg.h>
#include <stdio.h>

json_t *status_finding_add(json_t *list, const char *kind, const char *format, ...) {
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    json_t *value = json_string(text);  // NULL if a long text was cut inside a character
    json_t *finding =
        json_pack("{s:s, s:o}", "kind", kind, "text", value ? value : json_string(kind));
    json_array_append_new(list, finding);
    return finding;
}
