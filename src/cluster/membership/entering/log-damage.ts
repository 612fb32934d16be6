/** When a log counts as damaged or gone, and what is written down then. What follows is in replacement.ts. */

import type { NodePaths } from '../../../config/paths.ts';
import { type Identity, saveIdentity } from '../../../data-dir/identity.ts';
import type { Clock } from '../../../lib/clock.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';

const damageCodes: readonly string[] = ['LogCorrupt', 'LogMissing', 'LogSetBack', 'StateMismatch'];

export const stampOf = (clock: Clock) => new Date(clock.wallMs()).toISOString().replaceAll(/[-:.]/g, '');

/** What is wrong with the log, if that is why consensus did not start. */
export function logDamage(error: unknown): string | undefined {
  return damageCodes.includes(errorCode(error) ?? '') ? errorMessage(error) : undefined;
}

/** Writes down that the log has turned out to be damaged while the peer took part. Its next start asks for the replacement. */
export async function noteDamage(paths: NodePaths, identity: Identity, reason: string, clock: Clock): Promise<void> {
  identity.replacement ??= await newReplacement(reason, clock);
  saveIdentity(paths, identity);
}

export async function newReplacement(reason: string, clock: Clock): Promise<NonNullable<Identity['replacement']>> {
  const { generateIdentity } = await import('../../../transport/identity.ts');
  const { id, privateKey } = await generateIdentity();
  return { id, privateKey: Buffer.from(privateKey).toString('base64'), folder: `damaged-${stampOf(clock)}`, reason };
}
