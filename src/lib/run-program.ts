/**
 * Runs a program of the build with what V8 compiled of it at earlier starts, since half of a start's time would go into that. Node's own
 * compile cache holds no function that is compiled when it is first called, as most are.
 */
import {
  accessSync,
  constants as constantsOfFiles,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { constants, Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { withoutOptions } from './v8-options.ts';

/** The time after which a program has done what it does at each start, while V8 has not yet dropped what was only needed once. */
const warmMs = 5_000;
/** Each of the first starts adds what it has compiled: a machine that founds a cluster does other things than one that joins or comes back. */
const addingStarts = 6;

type Program = (require: NodeJS.Require, importMetaUrl: string) => Promise<Record<string, unknown>>;

interface Compiled {
  code: Buffer;
  /** How many starts it is from. */
  starts: number;
}

/**
 * `entryUrl`: of NAME.js, which stands for the program in NAME.program.js. Its first starts leave the compiled code in compiled/NAME beside
 * it, if that folder can be written: after `keepAfterMs`, and at their end. Resolves with what the program exports.
 */
export function runProgram(entryUrl: string, keepAfterMs = warmMs): Promise<Record<string, unknown>> {
  const entry = fileURLToPath(entryUrl);
  const filename = entry.replace(/\.js$/, '.program.js');
  const kept = entry.replace(/([^/]+)\.js$/, 'compiled/$1');
  const source = readFileSync(filename);
  return withoutOptions(() => {
    const compiled = readCompiled(kept, source);
    const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
    const options = { filename, cachedData: compiled?.code, importModuleDynamically };
    const script = new Script(source.toString('latin1'), options);
    const starts = compiled && !script.cachedDataRejected ? compiled.starts : 0;
    if (starts < addingStarts) {
      const keep = keeper(kept, script, starts + 1, crc32(source, starts + 1));
      setTimeout(keep, keepAfterMs).unref();
      // By then V8 knows what is used most, and the next process optimizes that ten times earlier.
      process.on('exit', keep);
    }
    return (script.runInThisContext() as Program)(createRequire(entryUrl), entryUrl);
  });
}

/** The head, before the code, has `starts` and a sum. V8 itself compares only the length of the source, and trusts a file that a power failure has damaged. */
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
    // There is none yet.
    return undefined;
  }
}

/** Its own function, so that what waits for the end of the process does not hold the program's bytes: 8 MB on a machine. */
function keeper(file: string, script: Script, starts: number, sourceSum: number): () => void {
  return () => {
    try {
      // Not recursive: `kontiki uninstall` has removed the program's directory by now.
      if (!existsSync(dirname(file))) mkdirSync(dirname(file));
      accessSync(dirname(file), constantsOfFiles.W_OK);
      // Other processes may read it or write their own right now.
      const own = `${file}.${process.pid}`;
      const code = withoutOptions(() => script.createCachedData());
      try {
        writeFileSync(own, Buffer.concat([headOf({ code, starts }, sourceSum), code]));
        // No fsync: the checksum in the head exposes what a power failure has damaged.
        renameSync(own, file);
      } finally {
        // On a full disk each start would leave another piece.
        rmSync(own, { force: true });
      }
    } catch {
      // On a disk that is read-only or full, each start compiles anew.
    }
  };
}
