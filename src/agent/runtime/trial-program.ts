/**
 * The program of the trial container, assembled here so that it needs no image or library. It does what most programs do, and
 * exits with a code of `denials` at the first EPERM or EACCES. Other errors, such as a full disk, say nothing about the host.
 */
import { constants as fileConstants } from 'node:fs';
import { constants } from 'node:os';
import { systemCalls } from '../../host/linux/perl/system-call-table.ts';
import { codeAddress, executable } from './executable.ts';

export const denials = {
  write: { exitCode: 81, action: 'write a file' },
  fork: { exitCode: 82, action: 'start a child process' },
  inspect: { exitCode: 83, action: "read each other's entries in /proc" },
  signal: { exitCode: 84, action: 'signal each other' },
};

type Code = number[];
/** Only as the first argument: `result` of the previous call, and the `exitCode` of a wait status on the stack. Only as the second: `stack`. */
type Argument = number | 'result' | 'exitCode' | 'stack';

interface Assembler {
  /** Takes up to four arguments. */
  call(name: keyof typeof systemCalls, ...args: Argument[]): Code;
  /** Runs `code` if the previous call has returned `value`, which is 0 or a negative errno. */
  ifResult(value: number, code: Code): Code;
}

const word = (value: number): Code => [0, 8, 16, 24].map((shift) => (value >>> shift) & 0xff);

const x64: Assembler = {
  call(name, ...args) {
    const load = [[0xbf], [0xbe], [0xba], [0x41, 0xba]]; // mov edi, esi, edx or r10d, a number
    const named = {
      result: [0x89, 0xc7], // mov edi, eax
      exitCode: [0x0f, 0xb6, 0x7c, 0x24, 1], // movzx edi, byte [rsp + 1]
      stack: [0x48, 0x89, 0xe6], // mov rsi, rsp
    };
    return [
      ...args.flatMap((value, index) => (typeof value === 'number' ? [...load[index]!, ...word(value)] : named[value])),
      ...[0xb8, ...word(systemCalls[name].x64), 0x0f, 0x05], // mov eax, the number; syscall
    ];
  },
  ifResult: (value, code) => [0x3d, ...word(value), 0x0f, 0x85, ...word(code.length), ...code], // cmp eax, value; jne
};

const arm64: Assembler = {
  call(name, ...args) {
    const load = (register: number, value: number) => [
      0xd2800000 + (value & 0xffff) * 32 + register, // movz
      0xf2a00000 + (value >>> 16) * 32 + register, // movk, lsl 16
    ];
    const named = {
      result: [], // It is in x0 already.
      exitCode: [0x394007e0], // ldrb w0, [sp, 1]
      stack: [0x910003e1], // mov x1, sp
    };
    return [
      ...args.flatMap((value, index) => (typeof value === 'number' ? load(index, value) : named[value])),
      ...[...load(8, systemCalls[name].arm64), 0xd4000001], // svc 0
    ].flatMap(word);
  },
  ifResult: (value, code) => [...word(0xb100001f - value * 1_024), ...word(0x54000021 + code.length * 8), ...code], // cmn x0, -value; b.ne
};

/** Where the paths are, behind the code. Only a process that may inspect another can open its `environ`. */
const file = { offset: 1_024, path: '/file' };
const parent = { offset: 1_056, path: '/proc/1/environ' };
const programBytes = 1_088;

const assemblerFor = (architecture: NodeJS.Architecture) => (architecture === 'arm64' ? arm64 : x64);

/** It must be the first process of a PID namespace. */
export function trialProgram(architecture = process.arch): Buffer {
  const { call, ifResult } = assemblerFor(architecture);
  const { errno, signals } = constants;
  const { O_CREAT, O_RDONLY, O_WRONLY } = fileConstants;
  const attempt = (what: keyof typeof denials, code: Code) => [
    ...code,
    ...[errno.EPERM, errno.EACCES].flatMap((error) => ifResult(-error, call('exit_group', denials[what].exitCode))),
  ];

  const child = [...attempt('inspect', call('openat', 0, codeAddress + parent.offset, O_RDONLY)), ...call('exit_group', 0)];
  const code = [
    ...attempt('write', call('openat', 0, codeAddress + file.offset, O_CREAT | O_WRONLY, 0o600)),
    ...attempt('write', call('write', 'result', codeAddress, 1)),
    ...attempt('fork', call('clone', signals.SIGCHLD, 0)),
    ...ifResult(0, child),
    // The child ignores this signal.
    ...attempt('signal', call('kill', 'result', signals.SIGWINCH)),
    ...call('wait4', -1, 'stack', 0, 0),
    ...call('exit_group', 'exitCode'),
  ];

  const program = Buffer.alloc(programBytes);
  program.set(code);
  for (const { offset, path } of [file, parent]) program.write(path, offset);
  return executable(architecture, program);
}

/** `exit(0)`, for the trial pod of an upgrade. */
export const exitProgram = (): Buffer => executable(process.arch, Buffer.from(assemblerFor(process.arch).call('exit_group', 0)));
