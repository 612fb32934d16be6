/** Counts the runs of a probe that SIGKILL has not ended, as on a hung FUSE mount. Each further run would leave another process. */
import { isAlive, type ProcessIdentity } from '../../host/linux/processes/process-identity.ts';

/** More than one, since a killed process may only be slow to exit. */
const runsMax = 3;

export class StuckCommands {
  readonly #runs = new Set<{ key: string; killed: readonly ProcessIdentity[] }>();

  add(key: string, killed: readonly ProcessIdentity[]): void {
    if (killed.length > 0) this.#runs.add({ key, killed });
  }

  /** Also forgets the runs that have ended. */
  async isAtLimit(key: string): Promise<boolean> {
    let count = 0;
    for (const run of this.#runs) {
      const isStuck = (await Promise.all(run.killed.map(isAlive))).includes(true);
      if (!isStuck) this.#runs.delete(run);
      else if (run.key === key) count++;
    }
    return count >= runsMax;
  }
}
