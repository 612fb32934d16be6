/**
 * Kernel settings of the pod network. The original values are remembered, to be restored when the network is removed. Uses commands, because
 * the executor's network namespace is the relevant one, and one for many files, because its start costs more than what it does.
 */
import type { Executor } from '../host/types.ts';
import type { AddressBook } from './address-book.ts';

const writing = 'set -e; while [ $# -gt 0 ]; do echo "$2" > "$1"; shift 2; done';

export class Sysctls {
  readonly #executor: Executor;
  readonly #book: AddressBook;

  constructor(executor: Executor, book: AddressBook) {
    this.#executor = executor;
    this.#book = book;
  }

  /** Sets them in this order. Returns the paths of those that the kernel has. */
  async set(wanted: Readonly<Record<string, string>>): Promise<ReadonlySet<string>> {
    const present = await this.#read(Object.keys(wanted));
    const changed = Object.entries(wanted).filter(([path, value]) => present.has(path) && present.get(path) !== value);
    for (const [path] of changed) await this.#book.rememberSysctl(path, present.get(path)!);
    await this.write(changed);
    return new Set(present.keys());
  }

  /** Writes settings of our own devices, which go with them. AgentError 'CommandFailed' when one is missing. */
  async write(settings: readonly (readonly [path: string, value: string])[]): Promise<void> {
    if (settings.length > 0) await this.#executor.check('sh', ['-c', writing, 'sh', ...settings.flat()]);
  }

  async restore(): Promise<void> {
    const originals = Object.entries(this.#book.sysctls);
    // The settings of a device go with it.
    const present = await this.#read(originals.map(([path]) => path));
    await this.write(originals.filter(([path]) => present.has(path)));
  }

  async #read(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    if (paths.length === 0) return new Map();
    const { stdout } = await this.#executor.run('grep', ['--no-messages', '--with-filename', '--null', '.', ...paths]);
    return new Map(
      stdout
        .split('\n')
        .filter(Boolean)
        .map((line) => line.split('\0') as [path: string, value: string]),
    );
  }
}
