/** What changed defaults mean for one cluster. */
import type { Survey } from './survey.ts';
import { type ChangedDefault, changedDefaults, type DefaultName, isEnforced } from './table.ts';

export interface Impact extends Pick<ChangedDefault, 'release' | 'change' | 'fix'> {
  name: DefaultName;
  isEnforced: boolean;
  objects: string[];
  unchecked?: string[];
}

export async function impactsOf(names: readonly DefaultName[], survey: Survey): Promise<Impact[]> {
  const impacts: Impact[] = [];
  for (const name of names) {
    const { release, change, fix, affected, unchecked }: ChangedDefault = changedDefaults[name];
    const objects = [...new Set(await affected(survey))];
    impacts.push({ name, release, change, fix, isEnforced: isEnforced(name), objects, unchecked: await unchecked?.(survey) });
  }
  return impacts;
}

/** Whether it can stop something without the owner's consent. */
export const needsConfirmation = (impact: Impact): boolean => impact.isEnforced && impact.objects.length > 0;
