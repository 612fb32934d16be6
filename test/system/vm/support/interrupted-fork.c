/*
 * User-mode Linux 6.12 panics when a process is killed while it forks: flush_tlb_mm() follows a marker in the child's unfinished list
 * of mappings. This module replaces that function with one that needs no list. `address` is the function's, from /proc/kallsyms.
 */
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/module.h>

#define HOST_MPROTECT 10

static unsigned long address;
module_param(address, ulong, 0);

static void flush_all(struct mm_struct *mm) { um_tlb_mark_sync(mm, 0, TASK_SIZE); }

static int __init replace(void) {
  /* movabs $flush_all, %rax; jmp *%rax */
  struct __packed { u16 move; void *target; u16 jump; } code = {0xb848, flush_all, 0xe0ff};
  long result = HOST_MPROTECT;

  /* The kernel is a process of the host, whose code is read-only. */
  asm volatile("syscall"
               : "+a"(result)
               : "D"(address & PAGE_MASK), "S"(2 * PAGE_SIZE), "d"(PROT_READ | PROT_WRITE | PROT_EXEC)
               : "rcx", "r11", "memory");
  if (result == 0) memcpy((void *)address, &code, sizeof code);
  return result;
}

module_init(replace);
MODULE_LICENSE("Apache-2.0");
