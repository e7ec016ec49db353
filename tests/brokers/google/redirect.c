// Preloaded into a program, this sends its connections to *.googleapis.com to GOOGLE_STAND_IN_PORT on loopback.
// A proxy isn't enough, because the host looks up and checks each name first.

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <fnmatch.h>
#include <netdb.h>
#include <stdlib.h>

// A public address, so that grants need no `private = true`. No packet goes there.
#define ADDRESS "199.36.153.8"

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
    __typeof__(getaddrinfo) *original = dlsym(RTLD_NEXT, "getaddrinfo");
    if (name && fnmatch("*.googleapis.com", name, 0) == 0) {
        name = ADDRESS;
    }
    return original(name, service, hints, result);
}

int connect(int socket, const struct sockaddr *address, socklen_t length) {
    __typeof__(connect) *original = dlsym(RTLD_NEXT, "connect");
    const struct sockaddr_in *wanted = (const struct sockaddr_in *)address;
    if (address->sa_family != AF_INET || wanted->sin_addr.s_addr != inet_addr(ADDRESS)) {
        return original(socket, address, length);
    }

    struct sockaddr_in local = *wanted;
    local.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    local.sin_port = htons(atoi(getenv("GOOGLE_STAND_IN_PORT")));
    return original(socket, (const struct sockaddr *)&local, sizeof local);
}
