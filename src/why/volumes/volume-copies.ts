/** What the owner of a claim should know of the copies of its mirrored volume. Pure. */
import type { PersistentVolume } from '../../machinery/kind-types.ts';
import { type Copies, holdersOf } from '../../machinery/volumes/copies.ts';
import { listed, sinceText } from '../../machinery/words.ts';

export function copiesWords(
  claim: { namespace: string; name: string },
  copies: Copies,
  isReady: (machine: string) => boolean,
  nowMs: number,
  _volume: PersistentVolume,
): { why: string[]; cures: string[] } {
  const { current, behind, wanted } = copies;
  const living = current.filter(isReady);
  const older = Object.entries(behind).filter(([name, { mixed }]) => !mixed && isReady(name));
  if (living.length === 0) {
    const [is, has] = current.length === 1 ? ['is', 'has'] : ['are', 'have'];
    const why = `only ${listed(current)}, which ${is} not ready, ${has} its latest writes`;
    const loss = `give them up (kontiki volume accept-loss ${claim.name} -n ${claim.namespace})`;
    return { why: [why], cures: [`bring ${listed(current, 'or')} back`, ...(older.length > 0 ? [loss] : [])] };
  }
  const away = current.filter((name) => !isReady(name)).map((name) => `the copy on ${name}, which is not ready, is complete`);
  const late = Object.entries(behind).map(([name, { since }]) =>
    isReady(name)
      ? `the copy on ${name} has been incomplete for ${sinceText(since, nowMs)}`
      : `the copy on ${name}, which is not ready, is incomplete`,
  );
  const why = [`${living.length} of ${wanted} copies can be used, on ${listed(living)}`, ...away, ...late];
  if (living.length >= wanted) return { why, cures: [] };
  if (holdersOf(copies).filter(isReady).length >= wanted) return { why, cures: [] };
  return { why, cures: ['add a machine that its pods can use, with room for a copy'] };
}
