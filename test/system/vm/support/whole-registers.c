/*
 * User-mode Linux before 6.13 keeps only a fixed part of a process's extended registers. The host refuses to set less than all of them,
 * so no process starts on a CPU that has more, such as one with AMX. This replaces the kernel's ptrace(), and adds zeros for the rest,
 * which its processes cannot use.
 */
#include <cpuid.h>
#include <elf.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Only one thread traces, and its stacks are small. */
static char registers[1 << 16];
static struct iovec whole = {registers, 0};

__attribute__((constructor)) static void find_size(void) {
  unsigned eax, size = 0, ecx, edx;
  __get_cpuid_count(0xd, 0, &eax, &size, &ecx, &edx);
  whole.iov_len = size;
}

long ptrace(int request, pid_t pid, void *address, void *data) {
  struct iovec *part = data;
  if (request == PTRACE_SETREGSET && (long)address == NT_X86_XSTATE && part->iov_len < whole.iov_len) {
    memcpy(registers, part->iov_base, part->iov_len);
    return syscall(SYS_ptrace, request, pid, address, &whole);
  }

  /* As in the C library, these return the word that they read. */
  long word;
  if (request >= PTRACE_PEEKTEXT && request <= PTRACE_PEEKUSR) return syscall(SYS_ptrace, request, pid, address, &word) ?: word;
  return syscall(SYS_ptrace, request, pid, address, data);
}
