/**
 * Runs a bundle with V8's code cache from earlier starts, since compilation would take half of the startup time. Node's own
 * compile cache omits lazily compiled functions, which are the majority.
 */
import {
  accessSync,
  appendFileSync,
  constants as constantsOfFiles,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { constants, Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { trimMemory } from './trim-memory.ts';
import { repeatWithoutOptions, withoutOptions } from './v8-options.ts';

/** By this time startup has finished, and V8 has not yet flushed code that ran only once. */
const warmMs = 5_000;
/** Each of the first starts adds to the cache: bootstrapping, joining and restarting run different code. */
const addingStarts = 6;

type Program = (require: NodeJS.Require, importMetaUrl: string) => Promise<Record<string, unknown>>;

interface Compiled {
  code: Buffer;
  /** How many starts have contributed to it. */
  starts: number;
}

/**
 * `entryUrl` is that of NAME.js, the stub for NAME.program.js. The first starts write the code cache to compiled/NAME beside it,
 * if that directory is writable: after `keepAfterMs` and at exit. Resolves with the program's exports. If one is named `warmUp`,
 * the start that creates the cache calls it, to compile more than that start needs.
 */
export function runProgram(entryUrl: string, keepAfterMs = warmMs): Promise<Record<string, unknown>> {
  const entry = fileURLToPath(entryUrl);
  const filename = entry.replace(/\.js$/, '.program.js');
  const kept = join(dirname(entry), 'compiled', basename(entry, '.js'));
  const source = readFileSync(filename);
  return withoutOptions(() => {
    const compiled = readCompiled(kept, source);
    const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
    const options = { filename, cachedData: compiled?.code, importModuleDynamically };
    const script = new Script(source.toString('latin1'), options);
    const starts = compiled && !script.cachedDataRejected ? compiled.starts : 0;
    if (starts < addingStarts) {
      const keep = cacheWriter(kept, script, starts + 1, crc32(source, starts + 1));
      setTimeout(keep, keepAfterMs).unref();
      // By exit V8 knows the hot functions, and the next process optimizes them ten times earlier.
      process.on('exit', keep);
    }
    setTimeout(trimMemory, keepAfterMs).unref();
    const running = (script.runInThisContext() as Program)(createRequire(entryUrl), entryUrl);
    return starts === 0 ? running.then((exported) => warmedUp(exported, dirname(kept))) : running;
  });
}

async function warmedUp(exported: Record<string, unknown>, cacheDir: string): Promise<Record<string, unknown>> {
  if (typeof exported?.warmUp === 'function' && isWritable(cacheDir)) await exported.warmUp();
  return exported;
}

/** Creates the directory if it is missing. */
function isWritable(cacheDir: string): boolean {
  try {
    // Not recursive: `kontiki uninstall` may have removed the program's directory.
    if (!existsSync(cacheDir)) mkdirSync(cacheDir);
    accessSync(cacheDir, constantsOfFiles.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** The header has `starts` and a checksum. V8 itself checks only the source length, and trusts a file corrupted by a power failure. */
const headBytes = 8;

/** `sourceSum` begins with `starts`. */
function headOf({ code, starts }: Compiled, sourceSum: number): Buffer {
  const head = Buffer.alloc(headBytes);
  head.writeUInt32LE(starts);
  head.writeUInt32LE(crc32(code, sourceSum), 4);
  return head;
}

function readCompiled(file: string, source: Buffer): Compiled | undefined {
  try {
    const content = readFileSync(file);
    const compiled = { starts: content.readUInt32LE(), code: content.subarray(headBytes) };
    return headOf(compiled, crc32(source, compiled.starts)).equals(content.subarray(0, headBytes)) ? compiled : undefined;
  } catch {
    // No cache yet.
    return undefined;
  }
}

/** Frees a buffer that has its memory to itself. An idle thread would not collect it for minutes. */
function free({ buffer }: Buffer): void {
  (buffer as ArrayBuffer).transfer(0);
}

/** A separate function, so that the exit handler does not retain the program's bytes: 8 MB per node. */
function cacheWriter(file: string, script: Script, starts: number, sourceSum: number): () => void {
  return () => {
    if (!isWritable(dirname(file))) return;
    try {
      // Other processes may be reading the cache or writing their own.
      const own = `${file}.${process.pid}`;
      const code = repeatWithoutOptions(() => script.createCachedData());
      try {
        writeFileSync(own, headOf({ code, starts }, sourceSum));
        appendFileSync(own, code);
        // No fsync: the header's checksum detects corruption by a power failure.
        renameSync(own, file);
      } finally {
        // On a full disk each start would leave another partial file.
        rmSync(own, { force: true });
        free(code);
      }
    } catch {
      // On a full disk, each start compiles again.
    }
  };
}
