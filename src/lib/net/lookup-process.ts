/** A process that runs many lookups at once, for lookup.ts. It is killed as soon as nobody waits for a response. */
import { type ChildProcess, spawn } from 'node:child_process';
import type { LookupAddress, LookupAllOptions } from 'node:dns';
import { abortable } from '../async/deferred.ts';

/** Further lookups wait in the process until one ends. */
const lookupsMax = 128;

/** It closes the files that it has inherited, such as the store's. A normal exit would wait for the running lookups. */
const program = `
  const fs = require('node:fs');
  for (const fd of fs.readdirSync('/proc/self/fd').map(Number)) {
    if (fd > 3 && fs.statSync('/proc/self/fd/' + fd, { throwIfNoEntry: false })?.isFile()) fs.closeSync(fd);
  }
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  process.on('message', ({ id, name, options }) =>
    require('node:dns').lookup(name, options, (error, addresses) =>
      process.send({ id, addresses, error: error && { ...error, message: error.message } })));`;

interface Reply {
  id: number;
  addresses: LookupAddress[];
  error: { message: string } | null;
}

export class LookupProcess {
  hasEnded = false;
  readonly #waiters = new Map<number, (reply?: Reply) => void>();
  #child: ChildProcess | undefined;
  #lastId = 0;

  /** Undefined if the process cannot start, or dies. */
  async lookUp(name: string, options: LookupAllOptions, signal: AbortSignal): Promise<LookupAddress[] | undefined> {
    const id = ++this.#lastId;
    const { promise, resolve } = Promise.withResolvers<Reply | undefined>();
    this.#waiters.set(id, resolve);
    try {
      this.#child ??= this.#start();
      this.#child.send({ id, name, options });
    } catch {
      // The caller has another way to resolve the name.
      this.#end();
    }

    try {
      const reply = await abortable(promise, signal);
      if (reply?.error) throw Object.assign(new Error(reply.error.message), reply.error);
      return reply?.addresses;
    } finally {
      this.#waiters.delete(id);
      if (this.#waiters.size === 0) this.#end();
    }
  }

  #start(): ChildProcess {
    // Node.js gives lookups half of its threads.
    const env = { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: String(2 * lookupsMax) };
    return spawn(process.execPath, ['--eval', program], { env, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
      .on('message', (reply: Reply) => this.#waiters.get(reply.id)?.(reply))
      .on('error', () => this.#end())
      .on('exit', () => this.#end());
  }

  #end(): void {
    this.hasEnded = true;
    if (this.#child?.pid) this.#child.kill('SIGKILL');
    for (const resolve of this.#waiters.values()) resolve();
  }
}
