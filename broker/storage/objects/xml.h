// Reads the XML answers of object stores with expat: elements and their texts, with names without
// their namespace. Document types are refused, so no entity can be declared. Pure.
//
//   struct xml_reader reader = xml_reader_over(bytes, &arena);
//   for (struct xml_leaf leaf; xml_next(&reader, &leaf);) ...
//   if (reader.failed) ...
#ifndef GEMINGA_BROKER_STORAGE_OBJECTS_XML_H
#define GEMINGA_BROKER_STORAGE_OBJECTS_XML_H

#include "runtime/arena.h"

enum { XML_DEPTH_MAX = 16 };

// An element without elements inside.
struct xml_leaf {
    struct rt_bytes name, parent;  // parent: empty for the outermost element
    unsigned group;                // number of the parent element within the document
    const char *text;              // decoded, NUL-terminated, in the arena
    struct xml_leaf *next;
};

struct xml_reader {
    struct xml_leaf *next;
    struct rt_bytes root;  // name of the outermost element
    bool failed;  // the text is not well-formed, or incomplete
};

// Parses the whole text. After a failure, the reader has the leaves that precede it.
struct xml_reader xml_reader_over(struct rt_bytes text, struct rt_arena *arena);
bool xml_next(struct xml_reader *reader, struct xml_leaf *leaf);  // false: the end
bool xml_is(struct rt_bytes name, const char *wanted);

// Appends the text with the characters escaped that XML reserves.
void xml_escape(struct rt_buf *out, const char *text);

#endif
