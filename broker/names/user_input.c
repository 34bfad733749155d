#include "broker/names/user_input.h"

#include "runtime/text/comma_list.h"
#include "runtime/utf8.h"

// Control characters, and the Unicode characters that show as a blank or as nothing.
static bool is_invisible_character(uint32_t code) {
    static const struct {
        uint32_t first, last;
    } ranges[] = {{0, 0x1f},        {0x7f, 0xa0},     {0xad, 0xad},     {0x61c, 0x61c},
                  {0x1680, 0x1680}, {0x180e, 0x180e}, {0x2000, 0x200b}, {0x200e, 0x200f},
                  {0x2028, 0x202f}, {0x205f, 0x206f}, {0xfeff, 0xfeff}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) {
        if (code >= ranges[i].first && code <= ranges[i].last) return true;
    }
    return false;
}

// Whether the character is allowed only inside a name. Common names of certificates have spaces,
// and some scripts need the two joiners.
static bool is_valid_only_inside_name(uint32_t code) {
    return code == ' ' || code == 0x3000 || code == 0x200c || code == 0x200d;
}

rt_err broker_typed_name_check(const char *what, struct rt_bytes name, struct rt_why *why) {
    if (!name.size) return rt_why_set(why, RT_EINVAL, "%s is empty", what);
    for (size_t at = 0, size; at < name.size; at += size) {
        uint32_t code = 0;
        size = rt_utf8_decode(rt_bytes_skip(name, at), &code);
        if (!size) return rt_why_set(why, RT_EINVAL, "%s is not UTF-8", what);
        if (is_invisible_character(code))
            return rt_why_set(why, RT_EINVAL, "%s has the invisible character U+%04X; remove it",
                              what, (unsigned)code);
        if (is_valid_only_inside_name(code) && (at == 0 || at + size == name.size))
            return rt_why_set(why, RT_EINVAL, "%s begins or ends with a blank; remove it", what);
    }
    return RT_OK;
}

rt_err broker_typed_names_check(const struct rt_option *option, const char *value,
                                struct rt_why *why) {
    rt_err err = RT_OK;
    (void)option;
    for (struct rt_bytes name = {0}; !err && (name = rt_comma_list_next(&value)).size;)
        err = broker_typed_name_check("a name", name, why);
    return err;
}
