/** An object's history: time, user, client and changed fields. Each change can be rolled back. */

import { useRef, useState } from 'preact/hooks';
import { authorText } from '../../history/client/author-text.ts';
import type { ObjectHistory } from '../../history/client/responses.ts';
import { useMayRestore } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { FieldChanges } from '../parts/field-changes.tsx';
import { revisionBefore } from '../parts/restore-points.ts';
import { Ago } from '../parts/times.tsx';
import { Restoration, type Restored, type RestorePoint } from './restoration.tsx';

/** `version` changes with the object and triggers a refetch; a deleted one has none. The server omits status-only changes. */
export function History({ of, version }: { of: Restored; version: string | undefined }) {
  const { kindName, namespace, name } = of;
  const query = new URLSearchParams({ of: `${kindName}/${name}`, ...(namespace && { namespace }) });
  const { result, failure } = usePolled<ObjectHistory>(`/kontiki/history?${query}#${version}`);
  const mayRestore = useMayRestore(of, version === undefined);
  const [chosen, setChosen] = useState<RestorePoint>();
  // The previous result stays until the next one arrives.
  const last = useRef<typeof result>(undefined);
  if (result) last.current = result;
  const { changes, missing = [] } = last.current ?? {};
  if (failure) return <p role="alert">{failure}</p>;
  if (!changes) return <p class="note">Loading …</p>;
  const restoration = chosen && (
    <Restoration key={JSON.stringify(chosen)} of={of} then={chosen} onClose={() => setChosen(undefined)} />
  );
  const isChosen = (revision: number | undefined) => chosen && 'revision' in chosen && chosen.revision === revision;
  return (
    <>
      {mayRestore && <MomentForm onChoose={(at) => setChosen({ at })} />}
      {chosen && 'at' in chosen && restoration}
      {changes.length === 0 && <p class="note">No changes in the retained history.</p>}
      <ol class="events">
        {changes.map(({ at, revision, type, fields, ...author }, index) => {
          const before = revisionBefore(changes, index);
          return (
            <li key={revision}>
              {at ? <Ago at={at} /> : 'earlier'} <strong>{type}</strong>
              {authorText(author)}{' '}
              {mayRestore && before !== undefined && (
                <button type="button" aria-expanded={Boolean(isChosen(before))} onClick={() => setChosen({ revision: before })}>
                  Revert to before this change
                </button>
              )}
              <FieldChanges fields={fields} />
              {isChosen(before) && restoration}
            </li>
          );
        })}
      </ol>
      {missing.map(({ from, to }) => (
        <p class="note" key={from}>
          Changes from {new Date(from).toLocaleString()} {to ? `to ${new Date(to).toLocaleString()}` : 'until now'} are missing:
          this part of the history is corrupted or was never written.
        </p>
      ))}
    </>
  );
}

/** Accepts any time; the response says if the history begins later. */
function MomentForm({ onChoose }: { onChoose(atMs: number): void }) {
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    onChoose(new Date(String(new FormData(event.target as HTMLFormElement).get('at'))).getTime());
  };
  return (
    <form class="tools" onSubmit={submit}>
      <label>
        Restore to point in time <input name="at" type="datetime-local" required max={localText(new Date())} />
      </label>
      <button type="submit">Preview restore</button>
    </form>
  );
}

/** A time as the input wants it: local time, to the minute. */
function localText(date: Date): string {
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}
