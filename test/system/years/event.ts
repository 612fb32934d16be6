/** What may happen to a cluster in its years. A new one is a file in `events` and a line in all.ts. */
import type { Random } from '../../../src/lib/random.ts';
import type { Node } from './node.ts';
import type { Owner } from './owner.ts';

export interface YearEvent {
  name: string;
  /**
   * The words in docs/user that say what to do, as `dashboard.md: words; …`, or 'nothing to do'. Whoever mends it types what stands there, and
   * nothing else.
   */
  manual: string;
  /** This cannot happen without backups at hand: the manual calls it hopeless then. */
  needsBackup?: true;
  /** Breaks something and mends it by the manual. Resolves when nothing is left to type, with a remark if there is something to tell. */
  happen(owner: Owner, victim: Node, random: Random): Promise<string | undefined>;
}
