// A Pulsar client of the proxy: its connection, its role, and the renewal of its credentials.
//
// Expired credentials are noticed at the interval authenticationRefreshCheckSeconds. The client is
// then challenged, and has one more interval to answer. In a tunnel this is left to the broker.
#ifndef GEMINGA_BROKER_PROXY_CLIENT_H
#define GEMINGA_BROKER_PROXY_CLIENT_H

#include "broker/proxy/frames.h"
#include "broker/proxy/login.h"
#include "broker/service/identity/expiry.h"

// The request id of an ERROR that concerns the whole connection.
#define PROXY_NO_REQUEST UINT64_MAX

// The client is read while none of these reasons holds.
enum proxy_pause {
    PROXY_PAUSE_ADMISSION = 1,  // Its address is being counted.
    PROXY_PAUSE_SETUP = 2,      // Its login or its tunnel is under way.
    PROXY_PAUSE_OUTPUT = 4,     // The output that its input would add to is full.
    PROXY_PAUSE_STOP = 8
};

// Waits for the client's next valid credentials.
struct proxy_renewal {
    struct rt_list link;
    void (*renewed)(struct proxy_renewal *renewal);
};

struct proxy_client {
    struct rt_conn conn;
    struct proxy_shard *shard;
    void (*logged_in)(struct proxy_client *client);
    void (*released)(struct proxy_client *client);  // The last hold was dropped.
    unsigned holds, pauses;

    // These members are from CONNECT.
    char *version;
    int32_t protocol_version;
    struct proto_pulsar_features features;

    char *role;                  // NULL: the proxy does not authenticate.
    struct rt_buf method, data;  // They are empty unless brokers get them.
    uint64_t expires_s;          // 0: never
    struct proxy_login login;
    struct broker_expiry expiry;
    struct rt_list renewals;
    bool is_logged_in, is_challenged, is_in_tunnel;
};

// The client begins with one hold, for its connection. The caller sets the two callbacks.
void proxy_client_init(struct proxy_client *client, struct proxy_shard *shard);
void proxy_client_fini(struct proxy_client *client);
void proxy_client_hold(struct proxy_client *client);
void proxy_client_drop(struct proxy_client *client);
void proxy_client_pause(struct proxy_client *client, enum proxy_pause reason, bool is_paused);

void proxy_client_send_error(struct proxy_client *client, uint64_t request,
                             enum proto_pulsar_server_error error, struct rt_bytes message);
// Sends an ERROR, logs it, and closes the connection.
void proxy_client_refuse(struct proxy_client *client, uint64_t request,
                         enum proto_pulsar_server_error error, const char *format, ...)
    RT_PRINTF(4, 5);

// Calls `logged_in`, perhaps before it returns, or refuses the client.
void proxy_client_login(struct proxy_client *client, const struct proto_pulsar_connect *connect);
bool proxy_client_has_expired(const struct proxy_client *client);
// Challenges the client unless that was done already. Returns false if it cannot answer.
bool proxy_client_await_renewal(struct proxy_client *client, struct proxy_renewal *renewal);
void proxy_client_renew(struct proxy_client *client, const struct proto_pulsar_auth_data *response);
// Called when the client enters its tunnel. From now on the broker watches the expiry of its
// credentials, and a change of the user closes the connection.
void proxy_client_enter_tunnel(struct proxy_client *client);
// Ends all checks and frees the credentials.
void proxy_client_forget_credentials(struct proxy_client *client);

#endif
