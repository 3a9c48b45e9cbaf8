// The program of a pod's sandbox. kubeadm runs it with -v, and expects it to exit.
#include <signal.h>
#include <string.h>
#include <unistd.h>

static void quit(int number) { _exit(0); }

int main(int argc, char **argv) {
  if (argc > 1 && strcmp(argv[1], "-v") == 0) return 0;
  signal(SIGINT, quit);
  signal(SIGTERM, quit);
  signal(SIGCHLD, SIG_IGN); // reaps orphans
  for (;;) pause();
}
