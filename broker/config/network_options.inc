// Rows of the table in options.c: further ports, load balancers, and clients of Pulsar 5.
TEXT("bindAddresses", binds, "",
     "Further ports, with commas: name:pulsar://0.0.0.0:6652, also with pulsar+ssl, http and "
     "https. Lookups on such a port get the addresses of the advertised listener of that name."),
    BOOL("haProxyProtocolEnabled", reads_proxy_header, "false", FIXED,
         "Read the address of a client from the PROXY header, version 1 or 2, that a load balancer "
         "or proxy sends. Connections without a header are served, too."),
    BOOL("webServiceHaProxyProtocolEnabled", web_reads_proxy_header, "false", FIXED,
         "Read PROXY headers on the HTTP ports."),
    BOOL("webServiceTrustXForwardedFor", web_reads_forwarded_for, "false", FIXED,
         "Take the address of an HTTP client from the header X-Forwarded-For."),
    BOOL("scalableTopicsEnabled", serves_layouts, "true", FIXED,
         "Serve the client API of Pulsar 5 on ordinary topics, and refuse to run in a cluster that "
         "has scalable topics, which are not supported. With false the broker does neither."),
    TEXT("geminga.trustedProxyNetworks", trusted_proxies, "",
         "Load balancers and proxies that may name their clients, with commas: 10.0.0.0/8, an "
         "address, a range, or *. A PROXY header from another address closes the connection. A "
         "server that reads PROXY headers or X-Forwarded-For does not start without this list."),
