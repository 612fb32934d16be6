/**
 * Two launchers, hand-assembled so that they run in any container. Their arguments are candidate paths, an empty string, and the
 * program's arguments. They execute the first path that works.
 */

import { AgentError } from '../errors.ts';
import { executable } from './executable.ts';

/** The code expects 42 bytes. */
const failureMessage = "failed to execute the container's command\n";

interface Code {
  /** Reads a byte of the standard input. */
  read: string;
  /** Finds the paths, the arguments and the variables. */
  begin: string;
  /** Chooses each text to be decoded. */
  eachText: string;
  findArguments: string;
  /** Executes each path until one succeeds. After the last it jumps to `fail`, over `decode` if that is there. */
  execute(hasDecode: boolean): string;
  decode: string;
  /** Writes the error message, and exits with 127. */
  fail: string;
}

const x64: Code = {
  read: '31ff 488d7424f8 ba01000000 31c0 0f05',
  begin: '488b1c24 488d6c2410 4c8d64dc10 4989ed', // rbp: the first path; r12: the variables; r13: the next string, in both lists
  eachText: '498b7500 4983c508 4885f6 7531 4d39e5 74ee 4989ed', // after the arguments come the variables
  findArguments: '498b4500 4983c508 803800 75f3', // r13: what follows the empty argument
  execute: (hasDecode) => `488b7d00 4883c508 803f00 74${hasDecode ? '2b' : '0f'} 4c89ee 4c89e2 b83b000000 0f05 ebe4`,
  // % and two letters become a byte. Other bytes stay, up to the end of the text.
  decode: '4889f7 ac 3c25 750d 66ad c0e004 80e40f 08e0 aa ebee aa 84c0 75e9 eba6',
  fail: 'bf02000000 488d3518000000 ba2a000000 b801000000 0f05 bf7f000000 b83c000000 0f05',
};

/** The same code with x20, x21 and x22, written as instruction words, which are little-endian in memory. */
const arm64: Code = {
  read: 'd2800000 d10043e1 d2800022 d28007e8 d4000001',
  begin: 'f94003f3 910043f4 8b130e95 aa1403f6',
  eachText: 'f84086c1 b50001e1 eb1502df 54ffffa0 aa1403f6',
  findArguments: 'f84086c0 39400000 35ffffc0',
  execute: (hasDecode) => `f8408680 39400001 ${hasDecode ? '34000261' : '340000c1'} aa1603e1 aa1503e2 d2801ba8 d4000001 17fffff9`,
  decode: 'aa0103e0 38401422 7100945f 540000e1 38401422 38401423 12000c63 2a021062 38001402 17fffff8 38001402 35fffec2 17ffffe4',
  fail: 'd2800040 100000e1 d2800542 d2800808 d4000001 d2800fe0 d2800ba8 d4000001',
};

const codes: Partial<Record<NodeJS.Architecture, Code>> = { x64, arm64 };

/** Decodes the arguments and variables first: see raw-text.ts. */
export const startProgram = (architecture: NodeJS.Architecture): Buffer =>
  assemble(architecture, (code) => [code.begin, code.eachText, code.findArguments, code.execute(true), code.decode, code.fail]);

/** Waits for a byte of input first: see ../cri/start-gate.ts. */
export const gateProgram = (architecture: NodeJS.Architecture): Buffer =>
  assemble(architecture, (code) => [code.read, code.begin, code.findArguments, code.execute(false), code.fail]);

/** The paths that the launchers try for a program, given the container's variables. */
export function candidatePaths(env: readonly string[], program: string): string[] {
  const path = env.find((line) => line.startsWith('PATH='))?.slice('PATH='.length) ?? '';
  return program.includes('/') ? [program] : path.split(':').map((dir) => `${dir || '.'}/${program}`);
}

/** A static executable. AgentError 'ContainerConfig' for an unsupported architecture. */
function assemble(architecture: NodeJS.Architecture, partsOf: (code: Code) => string[]): Buffer {
  const code = codes[architecture];
  if (!code) throw new AgentError('ContainerConfig', `no launcher for architecture ${architecture}`);
  const bytes = Buffer.from(partsOf(code).join('').replaceAll(' ', ''), 'hex');
  return executable(architecture, Buffer.concat([code === arm64 ? bytes.swap32() : bytes, Buffer.from(failureMessage)]));
}
