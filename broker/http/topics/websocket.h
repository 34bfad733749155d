// Operations on the WebSockets of the broker's HTTP port.
//
// Loop: the admin API's.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_WEBSOCKET_H
#define GEMINGA_BROKER_HTTP_TOPICS_WEBSOCKET_H

struct broker_admin;

// Closes all WebSockets, so that their clients try another broker. Called when this broker has
// stepped aside.
void broker_admin_dismiss_websockets(struct broker_admin *admin);

#endif
