/** The table of system call numbers for the Perl programs, which get theirs as arguments. */
import { HostError } from '../../errors.ts';

/** From the kernel's asm/unistd_64.h and asm-generic/unistd.h. */
const systemCalls = {
  bpf: { x64: 321, arm64: 280 },
  clock_gettime: { x64: 228, arm64: 113 },
  dup3: { x64: 292, arm64: 24 },
  exit_group: { x64: 231, arm64: 94 },
  fallocate: { x64: 285, arm64: 47 },
  fchownat: { x64: 260, arm64: 54 },
  fsconfig: { x64: 431, arm64: 431 },
  fsmount: { x64: 432, arm64: 432 },
  fsopen: { x64: 430, arm64: 430 },
  fsync: { x64: 74, arm64: 82 },
  lgetxattr: { x64: 192, arm64: 9 },
  llistxattr: { x64: 195, arm64: 12 },
  lsetxattr: { x64: 189, arm64: 6 },
  mknodat: { x64: 259, arm64: 33 },
  mount: { x64: 165, arm64: 40 },
  mount_setattr: { x64: 442, arm64: 442 },
  move_mount: { x64: 429, arm64: 429 },
  open_tree: { x64: 428, arm64: 428 },
  pidfd_open: { x64: 434, arm64: 434 },
  pivot_root: { x64: 155, arm64: 41 },
  prctl: { x64: 157, arm64: 167 },
  prlimit64: { x64: 302, arm64: 261 },
  process_madvise: { x64: 440, arm64: 440 },
  recvmsg: { x64: 47, arm64: 212 },
  rt_sigprocmask: { x64: 14, arm64: 135 },
  sendmsg: { x64: 46, arm64: 211 },
  setgroups: { x64: 116, arm64: 159 },
  sethostname: { x64: 170, arm64: 161 },
  setns: { x64: 308, arm64: 268 },
  setsid: { x64: 112, arm64: 157 },
  signalfd4: { x64: 289, arm64: 74 },
  statfs: { x64: 137, arm64: 43 },
  statx: { x64: 332, arm64: 291 },
  syncfs: { x64: 306, arm64: 267 },
  umount2: { x64: 166, arm64: 39 },
  unshare: { x64: 272, arm64: 97 },
  utimensat: { x64: 280, arm64: 88 },
};

type CallName = keyof typeof systemCalls;

/** The numbers of these calls on this host, as arguments. HostError 'Sandbox' on an unsupported architecture. */
export function callNumbers(...names: CallName[]): string[] {
  const { arch } = process;
  if (arch !== 'x64' && arch !== 'arm64')
    throw new HostError('Sandbox', `unsupported architecture ${arch}: no system call table`);

  return names.map((name) => String(systemCalls[name][arch]));
}

/** Likewise, for `namedArguments`. */
export function namedCalls(...names: CallName[]): Record<string, string> {
  return Object.fromEntries(callNumbers(...names).map((number, at) => [names[at], number]));
}
