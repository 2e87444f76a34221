/* YCSB's core workloads, with the commands of its Redis binding. Each thread has one connection and one request under way.

   usage: ycsb PORT load|a|b|c|d|e|f THREADS RECORDS OPERATIONS

   A record is a hash of ten fields of 100 bytes, and a sorted set has every key. `load` inserts the RECORDS; the others expect them.
   Any error or missing record ends the run. Prints one line of JSON: operations, their rate, and the records that now exist. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <math.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { THREADS_MAX = 256, FIELDS = 10, FIELD_BYTES = 100, SCAN_MAX = 100, KEY_BYTES = 32 };
static const double THETA = 0.99;

/* Percentages of the operations. What is left are reads. */
struct workload {
    const char *name;
    int updates, inserts, scans, read_modify_writes, reads_latest;
};

static const struct workload workloads[] = {
    {.name = "load", .inserts = 100},
    {.name = "a", .updates = 50},
    {.name = "b", .updates = 5},
    {.name = "c"},
    {.name = "d", .inserts = 5, .reads_latest = 1},
    {.name = "e", .inserts = 5, .scans = 95},
    {.name = "f", .read_modify_writes = 50},
};

/* The method of Gray and others, "Quickly generating billion-record synthetic databases". */
struct zipfian {
    double items, zeta, eta;
};

struct client {
    pthread_t thread;
    FILE *in, *out;
    unsigned short random[3];
    /* No record from this number on may be read, since this client is inserting it. */
    atomic_long inserting;
};

static struct client clients[THREADS_MAX];
static const struct workload *workload;
static struct zipfian zipfian;
static long threads, records;
static atomic_long operations_left, next_record;

static void fail(const char *cause) {
    fprintf(stderr, "ycsb: %s\n", cause);
    exit(1);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static struct zipfian zipfian_of(double items, double zeta) {
    return (struct zipfian){items, zeta, (1 - pow(2 / items, 1 - THETA)) / (1 - (1 + pow(0.5, THETA)) / zeta)};
}

static double zeta_of(long items) {
    double sum = 0;
    for (long rank = 1; rank <= items; rank++) sum += pow(rank, -THETA);
    return sum;
}

static long draw_rank(struct client *client) {
    double uniform = erand48(client->random);
    if (uniform * zipfian.zeta < 1) return 0;
    if (uniform * zipfian.zeta < 1 + pow(0.5, THETA)) return 1;
    return zipfian.items * pow(zipfian.eta * uniform - zipfian.eta + 1, 1 / (1 - THETA));
}

/* FNV-1a of the number's eight bytes, without its sign. */
static long scramble(long number) {
    uint64_t hash = 0xcbf29ce484222325;
    for (int shift = 0; shift < 64; shift += 8) hash = (hash ^ ((number >> shift) & 0xff)) * 0x100000001b3;
    return labs((long)hash);
}

/* Java's hash of a string, which the binding takes for a key's score. */
static int32_t score_of(const char *key) {
    uint32_t hash = 0;
    while (*key) hash = 31 * hash + *key++;
    return hash;
}

static void name_record(long number, char *key) { sprintf(key, "user%ld", scramble(number)); }

static void draw_key(struct client *client, char *key) {
    if (!workload->reads_latest) return name_record(scramble(draw_rank(client)) % records, key);
    long existing = next_record;
    for (long index = 0; index < threads; index++) {
        long inserting = clients[index].inserting;
        if (inserting < existing) existing = inserting;
    }
    name_record(existing - 1 - draw_rank(client) % existing, key);
}

static void put_word(struct client *client, const char *word) { fprintf(client->out, "$%zu\r\n%s\r\n", strlen(word), word); }

static void put_number(struct client *client, long number) {
    char word[24];
    sprintf(word, "%ld", number);
    put_word(client, word);
}

static void begin_command(struct client *client, int words, const char *name, const char *key) {
    fprintf(client->out, "*%d\r\n", words);
    put_word(client, name);
    put_word(client, key);
}

/* Sends what was put, and reads one line of the reply. Returns the number in it. */
static long get_line(struct client *client) {
    char line[512];
    if (fflush(client->out) || !fgets(line, sizeof line, client->in)) fail("the server has closed the connection");
    if (line[0] == '-') fail(line);
    return atol(line + 1);
}

static void get_string(struct client *client, char *text, long bytes_max) {
    long length = get_line(client);
    if (length < 0 || length + 2 > bytes_max || !fread(text, length + 2, 1, client->in)) fail("a string has a wrong length");
    text[length] = 0;
}

static void read_record(struct client *client, const char *key) {
    char text[FIELD_BYTES + 2];
    begin_command(client, 2, "HGETALL", key);
    if (get_line(client) != 2 * FIELDS) fail("a record is missing or lacks a field");
    for (int index = 0; index < 2 * FIELDS; index++) get_string(client, text, sizeof text);
}

static void write_fields(struct client *client, const char *key, int first, int count) {
    char name[24], value[FIELD_BYTES + 1] = {0};
    begin_command(client, 2 + 2 * count, "HMSET", key);
    for (int field = first; field < first + count; field++) {
        sprintf(name, "field%d", field);
        for (int index = 0; index < FIELD_BYTES; index++) value[index] = ' ' + nrand48(client->random) % 95;
        put_word(client, name);
        put_word(client, value);
    }
    get_line(client);
}

static void insert_record(struct client *client) {
    char key[KEY_BYTES];
    client->inserting = (long)next_record;
    name_record(next_record++, key);
    write_fields(client, key, 0, FIELDS);
    begin_command(client, 4, "ZADD", "_indices");
    put_number(client, score_of(key));
    put_word(client, key);
    get_line(client);
    client->inserting = INT64_MAX;
}

static void scan_records(struct client *client, const char *first) {
    char keys[SCAN_MAX][KEY_BYTES];
    begin_command(client, 7, "ZRANGEBYSCORE", "_indices");
    put_number(client, score_of(first));
    put_word(client, "+inf");
    put_word(client, "LIMIT");
    put_number(client, 0);
    put_number(client, 1 + nrand48(client->random) % SCAN_MAX);
    long count = get_line(client);
    if (count < 1 || count > SCAN_MAX) fail("a scan has a wrong length");
    for (long index = 0; index < count; index++) get_string(client, keys[index], KEY_BYTES);
    for (long index = 0; index < count; index++) read_record(client, keys[index]);
}

static void operate(struct client *client) {
    int share = nrand48(client->random) % 100;
    if ((share -= workload->inserts) < 0) return insert_record(client);
    char key[KEY_BYTES];
    draw_key(client, key);
    if ((share -= workload->scans) < 0) return scan_records(client, key);
    if (share >= workload->updates) read_record(client, key);
    if (share < workload->updates + workload->read_modify_writes) write_fields(client, key, nrand48(client->random) % FIELDS, 1);
}

static void *run(void *client) {
    while (operations_left-- > 0) operate(client);
    return NULL;
}

static void connect_client(struct client *client, int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int on = 1, descriptor = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(descriptor, (struct sockaddr *)&address, sizeof address)) fail("cannot connect");
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    client->in = fdopen(descriptor, "r");
    client->out = fdopen(dup(descriptor), "w");
    client->inserting = INT64_MAX;
    client->random[1] = workload - workloads;
    client->random[2] = 257 * (client - clients);
}

int main(int count, char **words) {
    if (count != 6) fail("usage: ycsb PORT load|a|b|c|d|e|f THREADS RECORDS OPERATIONS");
    for (size_t index = 0; index < sizeof workloads / sizeof *workloads; index++) {
        if (!strcmp(workloads[index].name, words[2])) workload = &workloads[index];
    }
    threads = atol(words[3]);
    records = atol(words[4]);
    if (!workload || threads < 1 || threads > THREADS_MAX || records < 3) fail("an argument is out of range");
    int is_load = workload == workloads;
    long operations = operations_left = is_load ? records : atol(words[5]);
    next_record = is_load ? 0 : records;
    /* YCSB draws among ten billion ranks and scatters them over the records, except for the latest ones. */
    zipfian = workload->reads_latest ? zipfian_of(records, zeta_of(records)) : zipfian_of(1e10, 26.46902820178302);
    for (long index = 0; index < threads; index++) connect_client(&clients[index], atoi(words[1]));
    double begin = now();
    for (long index = 0; index < threads; index++) {
        if (pthread_create(&clients[index].thread, NULL, run, &clients[index])) fail("cannot start a thread");
    }
    for (long index = 0; index < threads; index++) pthread_join(clients[index].thread, NULL);
    printf("{\"requests\": %ld, \"rate\": %.0f, \"records\": %ld}\n", operations, operations / (now() - begin), (long)next_record);
}
