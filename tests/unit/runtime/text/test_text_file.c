// The decoder of text files.
#include <criterion/criterion.h>
#include <string.h>

#include "runtime/text_file.h"

#define B RT_BYTES_LITERAL

Test(text_file, what_editors_save_becomes_utf8_with_line_feeds) {
    const struct rt_bytes cases[][2] = {
        {B(""), B("")},
        {B("\xef\xbb\xbf"), B("")},
        {B("\xff\xfe"), B("")},
        {B("\xef\xbb\xbfx=1\r\n\r\ny\r\n"), B("x=1\n\ny\n")},
        {B("\xff\xfex\0\r\0\n\0\xfc\0\x3d\xd8\x00\xde"), B("x\n\xc3\xbc\xf0\x9f\x98\x80")},
        {B("\xfe\xff\0x\0\r\0\n\x20\xac"), B("x\n\xe2\x82\xac")},
        {B("\xff\xfe\xac\x20\xac\x20\xac\x20"), B("\xe2\x82\xac\xe2\x82\xac\xe2\x82\xac")},
        // A lone carriage return and a mark within the text stay.
        {B("x\ry\r"), B("x\ry\r")},
        {B("x \xef\xbb\xbf"), B("x \xef\xbb\xbf")},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rt_buf text = {0};
        rt_buf_append(&text, cases[i][0]);
        cr_assert_eq(rt_text_decode(&text, NULL), RT_OK, "case %zu", i);
        cr_assert(rt_bytes_equal(rt_buf_bytes(&text), cases[i][1]), "case %zu", i);
        cr_assert_eq(text.data[text.size], '\0');
        rt_buf_fini(&text);
    }
}

Test(text_file, other_encodings_are_refused_and_left_as_they_are) {
    const struct rt_bytes cases[] = {B("\xff\xfex"),
                                     B("\xff\xfe\x3d\xd8"),
                                     B("\xff\xfe\x00\xde"),
                                     B("\xff\xfe\x3d\xd8x\0"),
                                     B("\xff\xfe\0\0x\0\0\0"),
                                     B("\0\0\xfe\xff\0\0\0x"),
                                     B("x\0=\0"),
                                     B("\0x\0="),
                                     B("gr\xfcn"),
                                     B("x\xc3"),
                                     B("\xf5\x80\x80\x80")};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rt_buf text = {0};
        rt_buf_append(&text, cases[i]);
        struct rt_why why = {{0}};
        cr_assert_eq(rt_text_decode(&text, &why), RT_EINVAL, "case %zu", i);
        cr_assert(strstr(why.text, "save it as UTF-8"));
        cr_assert(rt_bytes_equal(rt_buf_bytes(&text), cases[i]));
        rt_buf_fini(&text);
    }
}

Test(text_file, binary_keys_and_stores_are_not_taken_for_marked_text) {
    cr_assert(!rt_text_is_marked(B("\x30\x82\x01\x00")));
    cr_assert(!rt_text_is_marked(B("\xfe\xed\xfe\xed")));
    cr_assert(!rt_text_is_marked(B("-\0-\0")));
    cr_assert(rt_text_is_marked(B("\xff\xfe-\0")));
}
