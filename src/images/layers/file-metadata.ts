/** What Node.js cannot do to files, by file-metadata.pl: extended attributes, devices and FIFOs, and exact times. */
import { spawnSync } from 'node:child_process';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';

export type MetadataCall =
  /** Replaces an empty file. */
  | [call: 'node', path: string, mode: number, device: number, uid: number, gid: number]
  | [call: 'attribute', path: string, name: string, value: Buffer]
  | [call: 'mode', path: string, mode: number]
  | [call: 'time', path: string, seconds: number, nanoseconds: number]
  /** Its result is the names and values of all attributes. */
  | [call: 'attributes', path: string];

const resultBytesMax = 64 * 1024 ** 2;

/** Makes the calls in order, on paths below `root`. Returns the results of those that have one. */
export function callMetadata(root: string, calls: readonly MetadataCall[]): Buffer[][] {
  if (calls.length === 0) return [];

  const args = namedArguments(namedCalls('mknodat', 'lsetxattr', 'llistxattr', 'lgetxattr', 'utimensat'));
  const input = pack(calls.map((call) => pack(call.map(bytesOf))));
  const ended = spawnSync('perl', [perlProgram('file-metadata.pl'), ...args], { cwd: root, input, maxBuffer: resultBytesMax });
  if (ended.status !== 0) throw new Error(ended.stderr?.toString().trim() || `perl: ${ended.error?.message ?? ended.signal}`);

  return unpack(ended.stdout).map(unpack);
}

const bytesOf = (value: string | number | Buffer): Buffer =>
  typeof value === 'object' ? value : Buffer.from(String(value), 'latin1');

/** Perl's `(N/a*)*`. */
function pack(strings: readonly Buffer[]): Buffer {
  const packed = Buffer.allocUnsafe(strings.reduce((sum, { length }) => sum + 4 + length, 0));
  let at = 0;
  for (const string of strings) {
    at = packed.writeUInt32BE(string.length, at);
    at += string.copy(packed, at);
  }
  return packed;
}

function unpack(packed: Buffer): Buffer[] {
  const strings: Buffer[] = [];
  for (let at = 0; at < packed.length; at += 4 + strings.at(-1)!.length) {
    strings.push(packed.subarray(at + 4, at + 4 + packed.readUInt32BE(at)));
  }
  return strings;
}
