/** What the changes of this release mean for one cluster. */
import { version } from '../../lib/version.ts';
import { type Survey, versionsOf } from './survey.ts';
import { type ReleaseChange, releaseChanges } from './table.ts';

export interface Impact extends Omit<ReleaseChange, 'affected'> {
  release: string;
  /** Without it, `upgrade start` of 1.3.0 takes the change for an opt-in. */
  isEnforced: true;
  objects: string[];
}

/** Empty if all nodes run this release. */
export async function impactsOf(survey: Survey, changes = releaseChanges): Promise<Impact[]> {
  if ((await versionsOf(survey)).every((one) => one === version)) return [];

  const impacts: Impact[] = [];
  for (const { affected, ...change } of changes)
    impacts.push({ ...change, release: version, isEnforced: true, objects: [...new Set(await affected(survey))] });
  return impacts;
}

export const needsConfirmation = ({ objects }: Impact): boolean => objects.length > 0;
