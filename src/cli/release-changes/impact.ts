/** What the changes of this release mean for one cluster. */
import { version } from '../../lib/version.ts';
import type { Survey } from './survey.ts';
import { type ReleaseChange, releaseChanges } from './table.ts';

export interface Impact extends Omit<ReleaseChange, 'affected'> {
  release: string;
  /** Without it, `upgrade start` of 1.3.0 does not ask for a confirmation. */
  isEnforced: true;
  objects: string[];
  /** No confirmation lets the upgrade start. */
  isRefusal?: true;
}

export function impactOf(change: Omit<ReleaseChange, 'affected'>, objects: readonly string[]): Impact {
  return { ...change, release: version, isEnforced: true, objects: [...new Set(objects)] };
}

/** Only the changes that affect an object. */
export async function impactsOf(survey: Survey, changes = releaseChanges): Promise<Impact[]> {
  const impacts: Impact[] = [];
  for (const { affected, ...change } of changes) impacts.push(impactOf(change, await affected(survey)));
  return impacts.filter(({ objects }) => objects.length > 0);
}

export const isRefused = (impacts: readonly Impact[]): boolean => impacts.some(({ isRefusal }) => isRefusal);

/** Why a node does not install this release. The objects come last, because its daemon cuts the text. */
export function obstacleText(impacts: readonly Impact[]): string {
  const refusal = impacts.find(({ isRefusal }) => isRefusal);
  if (refusal) return `${refusal.change}: ${refusal.fix}. Found: ${refusal.objects.join(', ')}`;

  const fix = 'To see why and to confirm, run the new binary on that node: sh FILE upgrade start FILE';
  return `this upgrade needs a confirmation. ${fix}. It affects ${impacts.flatMap(({ objects }) => objects).join(', ')}`;
}
