#include "broker/storage/objects/xml.h"

#include <expat.h>
#include <limits.h>
#include <string.h>

#include "runtime/mem.h"

static const struct {
    const char *name;
    char letter;
} entities[] = {{"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}};
enum { ENTITIES = sizeof(entities) / sizeof(entities[0]) };

bool xml_is(struct rt_bytes name, const char *wanted) {
    return name.size == strlen(wanted) && memcmp(name.data, wanted, name.size) == 0;
}

void xml_escape(struct rt_buf *out, const char *text) {
    for (; *text; text++) {
        unsigned i = 0;
        while (i < ENTITIES && entities[i].letter != *text) i++;
        if (i < ENTITIES) {
            rt_buf_print(out, "&%s;", entities[i].name);
        } else {
            rt_buf_append(out, RT_BYTES(text, 1));
        }
    }
}

// PARSING

// The most elements and attributes in a document. The largest page, 5,000 blobs of Azure, has about
// 150,000.
enum { ITEMS_MAX = 500000 };

struct parse {
    XML_Parser parser;
    struct rt_arena *arena;
    struct xml_reader reader;
    struct xml_leaf **tail;
    struct {
        struct rt_bytes name;
        unsigned number;
    } open[XML_DEPTH_MAX + 1];  // open[0] stands for the document
    unsigned depth, count;
    struct rt_buf text;  // since the last start tag
};

// expat may call a handler once more after it was stopped.
static void parse_abort(struct parse *parse) {
    parse->reader.failed = true;
    XML_StopParser(parse->parser, XML_FALSE);
}

static void on_doctype(void *parse, const char *, const char *, const char *, int) {
    parse_abort(parse);
}

static void on_element_start(void *context, const char *name, const char **) {
    struct parse *parse = context;
    const char *colon = strrchr(name, ':');
    if (parse->depth == XML_DEPTH_MAX) return parse_abort(parse);
    unsigned at = ++parse->depth;
    parse->open[at].name = rt_arena_copy(parse->arena, rt_bytes_of(colon ? colon + 1 : name));
    parse->open[at].number = ++parse->count;
    rt_buf_clear(&parse->text);
}

static void on_element_text(void *context, const char *text, int size) {
    struct parse *parse = context;
    rt_buf_append(&parse->text, RT_BYTES(text, (size_t)size));
}

static void on_element_end(void *context, const char *) {
    struct parse *parse = context;
    if (parse->reader.failed) return;
    unsigned at = parse->depth--;
    if (parse->open[at].number != parse->count) return;  // it has elements inside
    struct xml_leaf *leaf = rt_arena_zero(parse->arena, 1, sizeof(*leaf));
    *leaf = (struct xml_leaf){.name = parse->open[at].name,
                              .parent = parse->open[at - 1].name,
                              .group = parse->open[at - 1].number,
                              .text = rt_arena_text(parse->arena, rt_buf_bytes(&parse->text))};
    *parse->tail = leaf;
    parse->tail = &leaf->next;
}

// Whether the document has too many items. An element or an attribute takes about 100 bytes of
// memory, but may need only four bytes of text.
static bool is_too_large(struct rt_bytes text) {
    size_t items = 0;
    for (size_t i = 0; i + 1 < text.size; i++)
        items += text.data[i] == '=' || (text.data[i] == '<' && text.data[i + 1] != '/');
    return items > ITEMS_MAX || text.size > INT_MAX;
}

struct xml_reader xml_reader_over(struct rt_bytes text, struct rt_arena *arena) {
    // A store keeps a slow answer alive with white space, which may precede the declaration.
    while (text.size && text.data[0] <= ' ') text = rt_bytes_skip(text, 1);
    if (!text.size || is_too_large(text)) return (struct xml_reader){.failed = true};
    struct parse parse = {.parser = XML_ParserCreate("UTF-8"), .arena = arena};
    if (!parse.parser) rt_panic("XML: out of memory");
    parse.tail = &parse.reader.next;
    XML_SetUserData(parse.parser, &parse);
    XML_SetStartDoctypeDeclHandler(parse.parser, on_doctype);
    XML_SetElementHandler(parse.parser, on_element_start, on_element_end);
    XML_SetCharacterDataHandler(parse.parser, on_element_text);
    if (XML_Parse(parse.parser, (const char *)text.data, (int)text.size, XML_TRUE) != XML_STATUS_OK)
        parse.reader.failed = true;
    XML_ParserFree(parse.parser);
    rt_buf_fini(&parse.text);
    parse.reader.root = parse.open[1].name;
    return parse.reader;
}

bool xml_next(struct xml_reader *reader, struct xml_leaf *leaf) {
    if (!reader->next) return false;
    *leaf = *reader->next;
    reader->next = leaf->next;
    return true;
}
