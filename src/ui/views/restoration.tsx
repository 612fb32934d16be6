/** The preview of a restore, and the button that runs it. */
import { useState } from 'preact/hooks';
import {
  clashText,
  countedKinds,
  type RestorationRun,
  runText,
  shownUpdates,
  skippedLines,
} from '../../history/client/restore-text.ts';
import { usePolled } from '../client/polling.ts';
import { type Plan, type PlannedStep, runRestore } from '../client/restoring.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { FieldChanges } from '../parts/field-changes.tsx';
import { Ago } from '../parts/times.tsx';

/** A revision, or a time in milliseconds. */
export type RestorePoint = { revision: number } | { at: number };

/** Further changes are written too, but only counted here. */
const shownMax = 100;
/** More new objects than these are shown on request. */
const namedMax = 20;
const latestMax = 5;

export interface Restored {
  /** The kind as in the dashboard's URLs: `deployments.apps` */
  kindName: string;
  namespace: string | undefined;
  name: string;
}

export function Restoration({ of, then, onClose }: { of: Restored; then: RestorePoint; onClose(): void }) {
  const { kindName, namespace, name } = of;
  const subject = { of: `${kindName}/${name}`, ...(namespace && { namespace }) };
  const [except, setExcept] = useState<readonly string[]>([]);
  const [newPorts, setNewPorts] = useState(false);
  const [[key, value]] = Object.entries(then) as [[string, number]];
  const query = new URLSearchParams({ ...subject, [key]: String(value) });
  for (const one of except) query.append('except', one);
  if (newPorts) query.set('newPorts', 'true');
  const path = `/kontiki/history/restoration?${query}`;
  const { result: plan, failure, again } = usePolled<Plan>(path);
  const { clashes = [] } = plan ?? {};
  const run = async (report: (text: string) => void) => {
    if (!plan) return '';
    try {
      await runRestore(plan, path, report);
    } catch (error) {
      again();
      throw error;
    }
    onClose();
    return plan.withoutData?.length ? `Restored, without the data of ${plan.withoutData.join(', ')}.` : 'Restored.';
  };
  return (
    <section class="card" aria-label="Restore preview" aria-live="polite">
      {failure && <p role="alert">{failure}</p>}
      {!plan && !failure && <p>Computing changes …</p>}
      {plan && (
        <>
          {clashes.map((clash) => (
            <p key={`${clash.object} ${clash.reason} ${clash.value}`} role={clash.isRefused ? 'alert' : 'note'}>
              {clashText(clash)}{' '}
              {clash.object !== plan.object && (
                <button type="button" onClick={() => setExcept([...except, clash.object])}>
                  Exclude
                </button>
              )}{' '}
              {clash.reason === 'nodePort' && (
                <button type="button" onClick={() => setNewPorts(true)}>
                  Use another port
                </button>
              )}
            </p>
          ))}
          {plan.notes.map((note) => (
            <p key={note}>Note: {note}</p>
          ))}
          {skippedLines(plan.skipped ?? [], namedMax).map((line) => (
            <p key={line}>{line}</p>
          ))}
          <Outcome plan={plan} />
          <Changes steps={shownUpdates(plan.steps)} />
          <Creations steps={plan.steps.filter(({ verb }) => verb === 'create')} />
        </>
      )}
      <p class="actions">
        {plan && plan.steps.length > 0 && !clashes.some(({ isRefused }) => isRefused) && (
          <ActionButtons of={name} actions={[{ name: 'Restore', run }]} />
        )}
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      </p>
    </section>
  );
}

function Changes({ steps }: { steps: readonly PlannedStep[] }) {
  return (
    <>
      <ul>
        {steps.slice(0, shownMax).map(({ title, changes }) => (
          <li key={title}>
            update <strong>{title}</strong>
            <FieldChanges fields={changes} />
          </li>
        ))}
      </ul>
      {steps.length > shownMax && <p>and {steps.length - shownMax} more changes</p>}
    </>
  );
}

function Creations({ steps }: { steps: readonly PlannedStep[] }) {
  const list = (
    <ul>
      {steps.map(({ title }) => (
        <li key={title}>
          create <strong>{title}</strong>
        </li>
      ))}
    </ul>
  );
  if (steps.length <= namedMax) return list;
  return (
    <details>
      <summary>create {countedKinds(steps)}</summary>
      {list}
    </details>
  );
}

function Outcome({ plan: { at, steps, notes } }: { plan: Plan }) {
  if (steps.length === 0 && notes.length > 0) return <p>Nothing would be written.</p>;
  const text = steps.length === 0 ? 'It already matches its state from' : 'This restores its state from';
  return (
    <p>
      {text} <Ago at={at} />
      {steps.length === 0 ? '.' : ':'}
    </p>
  );
}

/** The user's latest restores, including those started from a page that was closed since. */
export function LatestRestores() {
  const { result } = usePolled<{ items: RestorationRun[] }>('/kontiki/history/restorations', 10_000);
  if (!result?.items.length) return null;
  return (
    <section aria-label="Recent restores">
      <h2>Your recent restores</h2>
      <ol class="events">
        {result.items.slice(0, latestMax).map((run) => (
          <li key={run.id}>
            <Ago at={run.began} /> <strong>{run.object}</strong> {run.namespace && `in ${run.namespace}`}: {runText(run, 'it')}
          </li>
        ))}
      </ol>
    </section>
  );
}
