/**
 * Instruments Node's file functions to find what a power failure could undo, and to kill a process at any step. Only for code
 * that uses the synchronous functions; databases have their own tests.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname } from 'node:path';

const changing = ['openSync', 'writeSync', 'fsyncSync', 'renameSync', 'mkdirSync', 'rmSync', 'writeFileSync'] as const;
type Name = (typeof changing)[number];
type Call = (...args: never[]) => unknown;

/** Runs `action` with `before` called ahead of each change of the disk. */
function during<T>(before: (name: Name, args: readonly unknown[], call: () => unknown) => unknown, action: () => T): T {
  const functions = fs as unknown as Record<Name, Call>;
  const originals = changing.map((name) => [name, functions[name]] as const);
  for (const [name, original] of originals) {
    functions[name] = (...args) => before(name, args, () => original(...args));
  }
  syncBuiltinESMExports();
  try {
    return action();
  } finally {
    for (const [name, original] of originals) functions[name] = original;
    syncBuiltinESMExports();
  }
}

/** The effects of `action` that would not survive a power failure: a name for unsynced bytes, or an unsynced directory. */
export function notDurable(action: () => void): string[] {
  const problems: string[] = [];
  const paths = new Map<number, string>();
  const dirty = new Set<string>();
  const below = (dir: string) => [...dirty].filter((path) => path === dir || path.startsWith(`${dir}/`));
  during((name, args, call) => {
    const [first, second] = args as [string | number, string];
    const result = call();
    if (name === 'openSync') paths.set(result as number, String(first));
    else if (name === 'writeSync') dirty.add(paths.get(first as number)!);
    else if (name === 'fsyncSync') dirty.delete(paths.get(first as number)!);
    else if (name === 'writeFileSync') dirty.add(String(first));
    else if (name === 'mkdirSync') dirty.add(dirname(String(first)));
    else if (name === 'rmSync') for (const path of below(String(first))) dirty.delete(path);
    else {
      for (const path of below(String(first))) problems.push(`${path} became ${second} before it was synced`);
      dirty.add(dirname(second));
    }
    return result;
  }, action);
  return [...problems, ...[...dirty].map((path) => `${path} was not synced`)];
}

const death = new Error('killed');

/** Runs `action` repeatedly, killed before its first disk change, its second, and so on, and calls `afterwards` each time. */
export function killedAnywhere(prepare: () => void, action: () => void, afterwards: (step: number) => void): void {
  for (let last = 0, died = true; died; last++) {
    prepare();
    let steps = 0;
    died = false;
    const dying = (_name: Name, _args: readonly unknown[], call: () => unknown) => {
      // A dead process cannot clean up, so every later call fails too.
      if (died || steps++ === last) {
        died = true;
        throw death;
      }
      return call();
    };
    try {
      during(dying, action);
    } catch (error) {
      if (error !== death) throw error;
    }
    afterwards(last);
  }
}
