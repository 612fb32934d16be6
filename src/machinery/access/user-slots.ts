/** A small pool of slots for expensive requests, which one user cannot exhaust. */

/** When the shared slots are taken, this many users who hold none still get one each. Further ones are refused. */
export const reservedSlots = 8;

/** Whoever may edit a namespace can act as any number of its service accounts, so they count as one user. */
export function accountableUser(name: string): string {
  return /^system:serviceaccount:[^:]+:/.exec(name)?.[0] ?? name;
}

export class UserSlots {
  readonly #sharedSlots: number;
  readonly #taken = new Set<{ holder: string }>();

  constructor(sharedSlots: number) {
    this.#sharedSlots = sharedSlots;
  }

  /** Returns the function that frees the slot, or undefined if this user gets none now. */
  take(userName: string): (() => void) | undefined {
    const slot = { holder: accountableUser(userName) };
    const holdsOne = this.#taken.values().some(({ holder }) => holder === slot.holder);
    if (this.#taken.size >= this.#sharedSlots + (holdsOne ? 0 : reservedSlots)) return undefined;

    this.#taken.add(slot);
    return () => void this.#taken.delete(slot);
  }
}
