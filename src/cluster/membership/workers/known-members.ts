/** The members that a worker knows, now and at its next start. */

import { readIfExists, writeDurably } from '../../../host/linux/durable-file.ts';
import type { Member } from '../../../peer/peer-protocol.ts';

export class KnownMembers {
  readonly #file: string;
  #written: string;
  #list: Member[];

  constructor(file: string) {
    this.#file = file;
    this.#written = readIfExists(file) ?? '[]';
    this.#list = JSON.parse(this.#written) as Member[];
  }

  get list(): Member[] {
    return this.#list;
  }

  /**
   * Calls `tell` when the list is new. Throws when it cannot be written down, as on a full disk: then it must be given again, but `tell` knows
   * it already.
   */
  take(members: Member[], tell: (members: Member[]) => void): void {
    const text = JSON.stringify(members);
    if (text !== JSON.stringify(this.#list)) {
      this.#list = members;
      tell(members);
    }
    if (text === this.#written) return;
    writeDurably(this.#file, text);
    this.#written = text;
  }
}
