/** What the main thread's readers of stored input need to stay out of a crash loop: docs/adr/0131-crash-loops.md. */

/** A GitOps source or an API object. */
export interface StoredInput {
  /** The source's ID, or the object's key in the store. */
  id: string;
  /** Changes when a user changes the input. Called only after a crash, so it may be slow. */
  version(): string;
}

export interface CrashGuard {
  /** Whether a daemon of this release has crashed repeatedly on this version of the input. The caller must not work on it then. */
  isSkipped(input: StoredInput): boolean;
  /** Runs `task`. If the daemon crashes in it, the input is blamed. */
  run<T>(input: StoredInput, task: () => T): T;
}

export const noCrashGuard: CrashGuard = { isSkipped: () => false, run: (_, task) => task() };

/** Follows the input's name. */
export const skippedText = 'skipped, because the daemon crashed on it repeatedly: change or delete it';
