// Keeps web pages of other sites away from an HTTP port that asks for no credentials. A browser
// lets any page send forms and open WebSockets to any address, and a page whose name is made to
// resolve to 127.0.0.1 (DNS rebinding) can read the answers, too. Programs other than browsers send
// neither Origin nor Sec-Fetch-Site, so only the rule for Host concerns them.
#ifndef GEMINGA_RUNTIME_HTTP_HTTP_ORIGIN_H
#define GEMINGA_RUNTIME_HTTP_HTTP_ORIGIN_H

#include "runtime/http/http.h"

struct rt_http_sites {
    // The port listens on a loopback address. Host must then be localhost, an IP address,
    // `own_name` or a name in `allowed`.
    bool is_loopback;
    const char *own_name;  // the name that the server advertises; NULL: none
    // Exceptions, separated by commas: origins ("https://app.example:8443"), host names, which
    // stand for all their origins, or "*". NULL: none.
    const char *allowed;
    // The port serves no pages, so pages from another port of its host, or from the browser's
    // computer, count as its own.
    bool serves_no_pages;
};

// The headers of a request that tell which page has sent it. NULL: absent.
struct rt_http_page {
    const char *host, *origin, *fetch_site, *fetch_destination;
};

// Returns the reason for refusing the request with 403, or NULL if it may be served. Pure.
const char *rt_http_page_refusal(const struct rt_http_page *page,
                                 const struct rt_http_sites *sites);
// Like rt_http_page_refusal, with the headers of a request.
const char *rt_http_site_refusal(const struct rt_http_request *request,
                                 const struct rt_http_sites *sites);
// Whether a listener's address, such as "tcp://127.0.0.1:8080", is on the loopback interface.
bool rt_http_listens_on_loopback(const char *address);

#endif
