/** The checklist of production readiness, as `kontiki doctor` prints it. It is advice, so nothing in it is red. */
import { useState } from 'preact/hooks';
import { type Checklist, type ChecklistId, type ChecklistItem, dismissalPatch } from '../../machinery/diagnosis/checklist.ts';
import { call, ServerFailure } from '../client/call.ts';
import type { KubeObject } from '../client/live.ts';
import { useAllPermissions } from '../client/permissions.ts';
import { type PollState, usePolled } from '../client/polling.ts';
import { Command } from '../parts/command.tsx';
import { sentence } from '../parts/plain-text.ts';

const controlPath = '/kontiki/control';
const settingsPath = '/apis/kontiki.io/v1/clustersettings/cluster';
/** Each poll queries every agent for its firewall. */
const pollIntervalMs = 60_000;
/** If the settings keep changing during a dismissal, the conflict is shown. */
const attemptsMax = 5;

const marks: Record<ChecklistItem['state'], string> = { done: '✓', open: '○', dismissed: '–', unknown: '?' };

/** Fetches nothing for users who are not administrators. */
export function useChecklist(): PollState<Checklist> {
  const { mayPost } = useAllPermissions();
  return usePolled({ path: mayPost(controlPath) ? controlPath : undefined, body: '{"call":"GET /checklist"}' }, pollIntervalMs);
}

export function ProductionChecklist() {
  const { result, failure, again } = useChecklist();
  const [refusal, setRefusal] = useState('');
  if (failure) return <p class="note">The production checklist is unavailable: {failure}</p>;
  if (!result) return null;

  const dismiss = async ({ id, state }: ChecklistItem) => {
    try {
      await setDismissed(id, state !== 'dismissed');
      setRefusal('');
      again();
    } catch (error) {
      setRefusal((error as Error).message);
    }
  };
  const list = (items: readonly ChecklistItem[]) => (
    <ul class="checklist">
      {items.map((item) => (
        <Item key={item.id} item={item} onDismiss={() => void dismiss(item)} />
      ))}
    </ul>
  );

  // A node that is down makes an item unknown, and there is nothing to do about it here.
  const open = result.items.filter(({ state }) => state === 'open');
  const others = result.items.filter(({ state }) => state !== 'open');
  const unknown = others.filter(({ state }) => state === 'unknown').length;
  return (
    <section aria-label="Production checklist">
      <h2>
        Production checklist{' '}
        <small>{open.length === 0 ? 'nothing is open' : `${open.length} of ${result.items.length} open`}</small>
      </h2>
      {refusal && <p role="alert">{refusal}</p>}
      {open.length > 0 && list(open)}
      {others.length > 0 && (
        <details>
          <summary>
            Done or dismissed: {others.length - unknown}
            {unknown > 0 && `; could not be checked: ${unknown}`}
          </summary>
          {list(others)}
        </details>
      )}
    </section>
  );
}

async function setDismissed(id: ChecklistId, isDismissed: boolean): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const body = dismissalPatch(await call<KubeObject>(settingsPath), id, isDismissed);
    try {
      await call(settingsPath, { method: 'PATCH', type: 'application/merge-patch+json', body });
      return;
    } catch (error) {
      const isConflict = error instanceof ServerFailure && error.code === 409;
      if (!isConflict || attempt === attemptsMax) throw error;
    }
  }
}

function Item({ item: { id, state, message, command }, onDismiss }: { item: ChecklistItem; onDismiss(): void }) {
  const action = state === 'dismissed' ? 'Reopen' : 'Dismiss';
  return (
    <li>
      <span role="img" aria-label={state} class={state === 'done' ? 'good' : 'note'}>
        {marks[state]}
      </span>
      <span>{sentence(message)}</span>
      {state !== 'done' && (
        <button type="button" class="link" aria-label={`${action} ${id}`} onClick={onDismiss}>
          {action}
        </button>
      )}
      {command && state !== 'done' && state !== 'dismissed' && <Command text={command} />}
    </li>
  );
}
