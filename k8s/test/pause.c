// The first process of each pod in a test cluster. It holds the pod's namespaces, reaps its orphaned processes and ends
// when it is told to.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void on_terminate(int signal) {
    (void)signal;
    _exit(0);
}

static void reap(int signal) {
    (void)signal;
    while (waitpid(-1, 0, WNOHANG) > 0) {}
}

int main(void) {
    signal(SIGINT, on_terminate);
    signal(SIGTERM, on_terminate);
    signal(SIGCHLD, reap);
    for (;;) pause();
}
