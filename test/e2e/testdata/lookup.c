// lookup NAME COUNT resolves a name with the C library that it is linked to, and fails if a lookup does or takes more
// than a second. With a COUNT of 0 it goes on for ever, 20 times a second, and reports after each 20.
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static double now(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1e3 + t.tv_nsec / 1e6;
}

int main(int argc, char **argv) {
	if (argc != 3) return 2;
	int count = atoi(argv[2]), bad = 0;
	double slowest = 0, sum = 0;
	for (int i = 1;; i++) {
		struct addrinfo *found;
		double start = now();
		int err = getaddrinfo(argv[1], NULL, NULL, &found);
		double took = now() - start;
		if (!err) freeaddrinfo(found);
		if (err || took > 1000) bad++;
		if (took > slowest) slowest = took;
		sum += took;
		if (count ? i == count || bad : i % 20 == 0) {
			printf("%d lookups, %d failed or slow, mean %.2f ms, slowest %.0f ms\n", i, bad, sum / i, slowest);
			fflush(stdout);
			if (count) return bad;
		}
		if (!count) usleep(50000);
	}
}
