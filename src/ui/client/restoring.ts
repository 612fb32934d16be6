/** Restores objects. The server plans and runs the restore, even if this page is closed. */

import type { FieldChange } from '../../history/client/responses.ts';
import { awaitRestore } from '../../history/client/restore-progress.ts';
import { type Clash, type RestorationRun, runText, type Skipped } from '../../history/client/restore-text.ts';
import { call, ServerFailure } from './call.ts';

export interface PlannedStep {
  verb: 'create' | 'update';
  title: string;
  changes: FieldChange[];
}

export interface Plan {
  object: string;
  at: string;
  steps: PlannedStep[];
  withoutData?: string[];
  skipped?: Skipped[];
  notes: string[];
  clashes: Clash[];
  /** The plan that the user has reviewed; nothing else is written. */
  plan: string;
}

/** `path` is where the plan comes from. */
export async function runRestore({ plan }: Plan, path: string, report: (text: string) => void): Promise<void> {
  const wanted = `${path}&${new URLSearchParams({ plan, id: crypto.randomUUID() })}`;
  const run = await awaitRestore(
    () => call<RestorationRun>(wanted, { method: 'POST' }),
    (error) => !(error instanceof ServerFailure) || error.code >= 503,
    (run) => report(`${runText(run)}.`),
  );
  if (run.state !== 'done') throw new Error(runText(run));
}
