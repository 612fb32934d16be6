/** node:fs in its three styles. An asynchronous operation takes effect at once, and is durable when it completes. */
import childProcess from 'node:child_process';
import fs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { diskOf, firstDescriptor, isDurableOnWrite, operations, syncOf } from '../file-system.ts';
import type { SimProcess } from '../process.ts';
import { replace } from './replace.ts';

type Target = string | number;
type Name = keyof typeof operations;

const isSimulated = (target: unknown) =>
  typeof target === 'string' ? target.startsWith('/sim/') : typeof target === 'number' && target > firstDescriptor;

const call = (name: Name, args: unknown[]) => (operations[name] as (...args: unknown[]) => unknown)(...args);

function syncs(name: Name, [target, , options]: unknown[]): boolean {
  if (name === 'fsync' || name === 'fdatasync') return true;
  if (name === 'write') return isDurableOnWrite(target as number);
  return (name === 'writeFile' || name === 'appendFile') && (options as { flush?: boolean } | undefined)?.flush === true;
}

/** The thread cannot stop in the middle of its code, so it loses the time afterwards. */
function callBlocking(process: SimProcess, name: Name, args: unknown[]): unknown {
  const result = call(name, args);
  if (syncs(name, args)) {
    syncOf(args[0] as Target)();
    process.block(diskOf(args[0] as Target).latencyMs(true));
  }
  return result;
}

function callLater(
  process: SimProcess,
  name: Name,
  args: unknown[],
  done: (error: unknown, ...results: unknown[]) => void,
): void {
  try {
    const isSync = syncs(name, args);
    const latencyMs = isSync ? diskOf(args[0] as Target).latencyMs(true) : 0;
    const result = call(name, args);
    const sync = isSync ? syncOf(args[0] as Target) : undefined;
    process.post(() => {
      sync?.();
      done(null, result, args[1]);
    }, latencyMs);
  } catch (error) {
    process.post(() => done(error));
  }
}

const promised = (process: SimProcess, name: Name, ...args: unknown[]) =>
  new Promise((resolve, reject) => callLater(process, name, args, (error, result) => (error ? reject(error) : resolve(result))));

function handleOf(process: SimProcess, fd: number) {
  const method = (name: Name) => promised.bind(undefined, process, name, fd);
  return {
    fd,
    read: async (buffer: Buffer, ...rest: unknown[]) => ({ buffer, bytesRead: await method('read')(buffer, ...rest) }),
    write: async (buffer: Buffer, ...rest: unknown[]) => ({ buffer, bytesWritten: await method('write')(buffer, ...rest) }),
    createReadStream: (options: object) => fs.createReadStream('', { ...options, fd }),
    readFile: method('readFile'),
    writeFile: method('writeFile'),
    appendFile: method('appendFile'),
    stat: method('fstat'),
    truncate: method('ftruncate'),
    chmod: async () => undefined,
    chown: async () => undefined,
    sync: method('fsync'),
    datasync: method('fsync'),
    close: method('close'),
    [Symbol.asyncDispose]: method('close'),
  };
}

for (const name of Object.keys(operations) as Name[]) {
  replace(fs, `${name}Sync`, (process, ...args) => callBlocking(process, name, args), isSimulated);
  replace(fs, name, (process, ...args) => callLater(process, name, args.slice(0, -1), args.at(-1) as () => void), isSimulated);
  if (name !== 'open' && name in fs.promises) {
    replace(fs.promises, name, (process, ...args) => promised(process, name, ...args), isSimulated);
  }
}
replace(
  fs.promises,
  'open',
  async (process, ...args) => handleOf(process, Number(await promised(process, 'open', ...args))),
  isSimulated,
);
replace(
  fs.promises,
  'writeFile',
  async (process, target: string | FileHandle, content: string | Uint8Array | AsyncIterable<Uint8Array>, options?: object) => {
    const isWhole = typeof content === 'string' || content instanceof Uint8Array;
    const data = isWhole ? content : Buffer.concat(await Readable.from(content).toArray());
    await promised(process, 'writeFile', typeof target === 'string' ? target : target.fd, data, options);
  },
  (target) => isSimulated((target as FileHandle).fd ?? target),
);
replace(fs.realpathSync, 'native', (_, path: string) => operations.realpath(path), isSimulated);
replace(fs, 'existsSync', (_, path: string) => operations.stat(path, { throwIfNoEntry: false }) !== undefined, isSimulated);
replace(
  fs,
  'writev',
  (process, fd: number, pieces: Buffer[], position: number | undefined, done: () => void) =>
    callLater(process, 'write', [fd, Buffer.concat(pieces), 0, undefined, position], done),
  isSimulated,
);
// The daemon runs flock for its lock, which the simulator does not need, and fallocate for its reserve.
replace(childProcess, 'spawnSync', (_, program: string, args: string[]) => {
  const wrapper = args.findIndex((arg) => arg.endsWith('close-descriptors.pl'));
  const [command, , bytes, file] = wrapper < 0 ? [program, ...args] : args.slice(wrapper + 2);
  if (command === 'fallocate') operations.truncate(file!, Number(bytes));
  else if (command !== 'flock') throw new Error(`${command} is not simulated`);
  return { status: 0 };
});
