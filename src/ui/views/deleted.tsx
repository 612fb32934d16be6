/** Recently deleted objects, with a restore action. */

import { useState } from 'preact/hooks';
import { authorText } from '../../history/client/author-text.ts';
import type { DeletedObject } from '../../history/client/responses.ts';
import { isLive } from '../client/connection.ts';
import { useMayRestore } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { Ago } from '../parts/times.tsx';
import { linkTo } from '../router.ts';
import { VolumeTrash } from './deleted-volumes.tsx';
import { LatestRestores, Restoration, type Restored } from './restoration.tsx';

const dayMs = 86_400_000;
const periods: readonly [name: string, ms: number][] = [
  ['the last day', dayMs],
  ['the last week', 7 * dayMs],
];

export function DeletedObjects({ namespace }: { namespace: string | undefined }) {
  const [period, setPeriod] = useState(dayMs);
  // Fixed per period: a changing time would trigger a new request on each render.
  const [nowMs] = useState(Date.now);
  const [chosen, setChosen] = useState<string>();
  const query = new URLSearchParams({ since: String(nowMs - period), ...(namespace && { namespace }) });
  const { result, failure, again } = usePolled<{ items: DeletedObject[]; more: boolean }>(`/kontiki/history/deleted?${query}`);
  const close = () => {
    setChosen(undefined);
    again();
  };
  return (
    <>
      <h1>Deleted {namespace && <small>in {namespace}</small>}</h1>
      <p class="tools">
        <select aria-label="Time range" value={period} onChange={(event) => setPeriod(Number(event.currentTarget.value))}>
          {periods.map(([name, ms]) => (
            <option key={ms} value={ms}>
              In {name}
            </option>
          ))}
        </select>
      </p>
      {failure && <p role="alert">{failure}</p>}
      {!result && !failure && <p class="note">Loading …</p>}
      {result?.items.length === 0 && isLive.value && <p class="note">No deleted objects to restore in this time range.</p>}
      <ol class="events">
        {result?.items.map(({ object, kind, namespace: within, name, revision, at, ...author }) => {
          const [kindName = ''] = object.split('/');
          const of = { kindName, namespace: within, name };
          const key = `${within}/${object}/${revision}`;
          return (
            <li key={key}>
              <Ago at={at} /> {kind}{' '}
              <a href={linkTo([kindName, ...(within ? [within] : []), name])}>
                <strong>{name}</strong>
              </a>
              {within && ` in ${within}`}
              {authorText(author)} <RestoreButton of={of} isOpen={chosen === key} onClick={() => setChosen(key)} />
              {chosen === key && <Restoration of={of} then={{ revision }} onClose={close} />}
            </li>
          );
        })}
      </ol>
      {result?.more && <p class="note">Older deletions are not shown.</p>}
      <VolumeTrash namespace={namespace} />
      <LatestRestores />
    </>
  );
}

function RestoreButton({ of, isOpen, onClick }: { of: Restored; isOpen: boolean; onClick(): void }) {
  if (!useMayRestore(of, true)) return null;

  return (
    <button type="button" aria-expanded={isOpen} onClick={onClick}>
      Restore …
    </button>
  );
}
