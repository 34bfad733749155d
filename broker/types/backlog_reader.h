// A reader with this consumer property gets only the entries that the subscription in its value had
// not acknowledged when the reader connected. A batch that is partly acknowledged comes whole.
#ifndef GEMINGA_BROKER_TYPES_BACKLOG_READER_H
#define GEMINGA_BROKER_TYPES_BACKLOG_READER_H

#define BROKER_BACKLOG_OF_PROPERTY "geminga.backlogOf"

#endif
