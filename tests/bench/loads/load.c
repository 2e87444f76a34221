/* A load of GETs or SETs that costs little besides its system calls, so that two processors can keep two server threads busy.

   usage: load PORT get|set|fill CONNECTIONS PIPELINE SECONDS KEYS VALUE_BYTES RATE

   `fill` writes each key once. With a RATE above 0, that many requests a second are sent on a schedule, and a request that had to wait
   for the one before it counts from its scheduled time. Replies are counted by their bytes, so every GET must find VALUE_BYTES.
   Prints one line of JSON: requests, requests a second, and percentiles of a batch's time in microseconds. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { CONNECTIONS_MAX = 1000, PREPARED_REQUESTS = 1 << 19, PREPARED_BYTES = 64 << 20, SAMPLES_MAX = 1 << 22 };

struct connection {
    int socket;
    long awaited_bytes;
    double due, began, answered;
};

static struct connection connections[CONNECTIONS_MAX];
static float samples[SAMPLES_MAX];
static char *batches, input[1 << 18];
static long batch_count, batch_bytes, reply_bytes, sent, answered;

static void fail(const char *cause) {
    fprintf(stderr, "load: %s\n", cause);
    exit(1);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

/* Builds the requests before the clock starts. All have the same length. */
static void prepare(const char *test, long pipeline, long keys, long value_bytes) {
    int is_get = !strcmp(test, "get"), is_fill = !strcmp(test, "fill");
    long request_max = 80 + (is_get ? 0 : value_bytes);
    long count = PREPARED_BYTES / request_max < PREPARED_REQUESTS ? PREPARED_BYTES / request_max : PREPARED_REQUESTS;
    batch_count = ((is_fill ? keys : count) + pipeline - 1) / pipeline;
    char *end = batches = malloc(batch_count * pipeline * request_max);
    if (!batches) fail("no memory for the requests");
    srandom(getpid());
    for (long number = 0; number < batch_count * pipeline; number++) {
        end = stpcpy(end, is_get ? "*2\r\n$3\r\nGET\r\n" : "*3\r\n$3\r\nSET\r\n");
        end += sprintf(end, "$16\r\nkey:%012ld\r\n", (is_fill ? number : random()) % keys);
        if (is_get) continue;
        end += sprintf(end, "$%ld\r\n", value_bytes);
        end = stpcpy((char *)memset(end, 'v', value_bytes) + value_bytes, "\r\n");
    }
    batch_bytes = (end - batches) / batch_count;
    reply_bytes = pipeline * (is_get ? snprintf(NULL, 0, "$%ld\r\n", value_bytes) + value_bytes + 2 : 5);
}

static void open_connection(int poller, int number, int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int on = 1, opened = connections[number].socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(opened, (struct sockaddr *)&address, sizeof address)) fail("cannot connect");
    setsockopt(opened, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    epoll_ctl(poller, EPOLL_CTL_ADD, opened, &(struct epoll_event){EPOLLIN, {.u32 = number}});
}

static void send_batch(struct connection *connection, double began) {
    const char *bytes = batches + sent++ % batch_count * batch_bytes;
    connection->began = began;
    connection->awaited_bytes = reply_bytes;
    for (long left = batch_bytes, count; left > 0; left -= count, bytes += count) {
        count = write(connection->socket, bytes, left);
        if (count <= 0) fail("the server has closed a connection");
    }
}

/* Returns whether the batch is answered. */
static int receive(struct connection *connection) {
    long count = read(connection->socket, input, sizeof input);
    if (count <= 0 || count > connection->awaited_bytes) fail("a reply has an unexpected length");
    if (connection->awaited_bytes == reply_bytes && input[0] == '-') fail("the server answers with an error");
    connection->awaited_bytes -= count;
    if (connection->awaited_bytes > 0) return 0;
    connection->answered = now();
    samples[answered++ % SAMPLES_MAX] = (connection->answered - connection->began) * 1e6;
    return 1;
}

/* Sends the batches that are due, and sets the timer for the next. */
static void send_due(int count, double period, double end, int timer) {
    double time = now(), next = end;
    for (struct connection *connection = connections; connection < connections + count; connection++) {
        if (connection->awaited_bytes > 0 || connection->due >= end) continue;
        if (connection->due <= time) {
            send_batch(connection, connection->answered > connection->due ? connection->due : now());
            connection->due += period;
        } else if (connection->due < next) {
            next = connection->due;
        }
    }
    struct itimerspec alarm = {.it_value = {(long)next, (next - (long)next) * 1e9}};
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &alarm, NULL);
}

static int ascending(const void *one, const void *other) {
    return (*(const float *)one > *(const float *)other) - (*(const float *)one < *(const float *)other);
}

int main(int argc, char **argv) {
    if (argc != 9) fail("usage: load PORT get|set|fill CONNECTIONS PIPELINE SECONDS KEYS VALUE_BYTES RATE");
    int count = atoi(argv[3]), pipeline = atoi(argv[4]), is_fill = !strcmp(argv[2], "fill");
    if (count < 1 || count > CONNECTIONS_MAX || pipeline < 1 || atol(argv[6]) < 1) fail("a number is out of range");
    double rate = atof(argv[8]), period = rate > 0 ? count * pipeline / rate : 0;
    prepare(argv[2], pipeline, atol(argv[6]), atol(argv[7]));
    int poller = epoll_create1(0), timer = timerfd_create(CLOCK_MONOTONIC, 0);
    prctl(PR_SET_TIMERSLACK, 1);
    epoll_ctl(poller, EPOLL_CTL_ADD, timer, &(struct epoll_event){EPOLLIN, {.u32 = CONNECTIONS_MAX}});
    for (int number = 0; number < count; number++) open_connection(poller, number, atoi(argv[1]));

    double start = now(), end = start + atof(argv[5]);
    for (int number = 0; number < count; number++) {
        connections[number].due = start + period * number / count;
        if (rate <= 0) send_batch(&connections[number], now());
    }
    while (answered < sent || (rate > 0 && now() < end)) {
        struct epoll_event events[64];
        if (rate > 0) send_due(count, period, end, timer);
        int ready = epoll_wait(poller, events, 64, 20000);
        if (ready <= 0) fail("replies are missing");
        for (struct epoll_event *event = events; event < events + ready; event++) {
            if (event->data.u32 == CONNECTIONS_MAX) continue;
            struct connection *connection = &connections[event->data.u32];
            if (!receive(connection) || rate > 0) continue;
            if (is_fill ? sent < batch_count : connection->answered < end) send_batch(connection, connection->answered);
        }
    }
    double seconds = now() - start;
    long kept = answered < SAMPLES_MAX ? answered : SAMPLES_MAX;
    qsort(samples, kept, sizeof *samples, ascending);
    printf("{\"requests\": %ld, \"rate\": %.0f, \"p50\": %.1f, \"p90\": %.1f, \"p99\": %.1f, \"p99.9\": %.1f, \"max\": %.1f}\n",
           answered * pipeline, answered * pipeline / seconds, samples[kept / 2], samples[kept * 9 / 10],
           samples[kept * 99 / 100], samples[kept * 999 / 1000], samples[kept - 1]);
    return 0;
}
