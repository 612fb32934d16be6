/** Tiny static executables, which need no image or library. Their source is in assembly/. */
import { AgentError } from '../errors.ts';
import assembled from './assembly/assembled.json' with { type: 'json' };

type Architecture = keyof typeof assembled;

const loadAddress = 0x400000;
const headerBytes = 64 + 56;
/** e_machine in the ELF header. */
const elfMachines: Record<Architecture, number> = { x64: 62, arm64: 183 };

/** Where the code is in memory. */
export const codeAddress = loadAddress + headerBytes;

export const hasExecutables = (architecture: string): architecture is Architecture => architecture in elfMachines;

/** AgentError 'Sandbox' for an unsupported architecture. */
export function executable(name: keyof (typeof assembled)[Architecture], architecture = process.arch): Buffer {
  if (!hasExecutables(architecture)) throw new AgentError('Sandbox', `no ${name} program for architecture ${architecture}`);

  const code = Buffer.from(assembled[architecture][name], 'hex');
  return Buffer.concat([elfHeader(elfMachines[architecture], headerBytes + code.length), code]);
}

/** The header and single segment of an executable (System V ABI): the whole file, readable and executable. */
function elfHeader(elfMachine: number, fileBytes: number): Buffer {
  const header = Buffer.alloc(headerBytes);
  header.set([0x7f, 0x45, 0x4c, 0x46, 2, 1, 1]);
  header.writeUInt16LE(2, 16); // an executable
  header.writeUInt16LE(elfMachine, 18);
  header.writeUInt32LE(1, 20);
  header.writeBigUInt64LE(BigInt(codeAddress), 24); // entry
  header.writeBigUInt64LE(64n, 32); // where the segments are listed
  header.writeUInt16LE(64, 52);
  header.writeUInt16LE(56, 54);
  header.writeUInt16LE(1, 56);
  header.writeUInt32LE(1, 64); // loaded
  header.writeUInt32LE(5, 68); // readable, executable
  for (const offset of [80, 88]) header.writeBigUInt64LE(BigInt(loadAddress), offset);
  for (const offset of [96, 104]) header.writeBigUInt64LE(BigInt(fileBytes), offset);
  header.writeBigUInt64LE(0x1000n, 112);
  return header;
}
