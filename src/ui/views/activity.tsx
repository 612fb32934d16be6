/** Who did what, as `kontiki audit` shows it. */

import { programText } from '../../history/client/author-text.ts';
import {
  type AuditItem,
  type AuditReport,
  actionText,
  auditPath,
  gapText,
  objectText,
} from '../../machinery/access/audit-report.ts';
import { usePolled } from '../client/polling.ts';
import { Ago } from '../parts/times.tsx';
import { Verbatim } from '../parts/verbatim.tsx';
import { currentRoute, go, linkTo } from '../router.ts';

const timeText = (iso: string) => new Date(iso).toLocaleString();

export function Activity({ namespace }: { namespace: string | undefined }) {
  const user = currentRoute.value.query.get('user') || undefined;
  const query = new URLSearchParams({ ...(user && { user }), ...(namespace && { namespace }) });
  // It is not polled: each request makes all nodes store their entries.
  const { result, failure, again } = usePolled<AuditReport>(`${auditPath}?${query}`);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const typed = String(new FormData(event.target as HTMLFormElement).get('user')).trim() || undefined;
    if (typed === user) again();
    else go(linkTo(['activity'], { user: typed, namespace }));
  };
  return (
    <>
      <h1>
        Activity{' '}
        <small>
          {user && (
            <>
              of <Verbatim text={user} />
            </>
          )}
          {namespace && ` in ${namespace}`}
        </small>
      </h1>
      <form key={user} class="tools" onSubmit={submit}>
        <label>
          User <input name="user" defaultValue={user} placeholder="all users" autocomplete="off" />
        </label>
        <button type="submit">Show</button>
      </form>
      {failure && <p role="alert">{failure}</p>}
      {!result && !failure && <p class="note">Loading …</p>}
      {result?.items.length === 0 && <p class="note">No entries.</p>}
      {result?.similarUser && (
        <p>
          Did you mean <UserLink name={result.similarUser} namespace={namespace} />?
        </p>
      )}
      <ol class="events" aria-label="Activity">
        {result?.items.toReversed().map((item, index) => (
          <Item key={index} item={item} namespace={namespace} />
        ))}
      </ol>
      {result?.more && <p class="note">For older entries, use kontiki audit --until {result.items[0]?.at}</p>}
      {result?.missing.map((gap, index) => (
        <p key={index} class="note">
          <Verbatim text={gapText(gap, timeText)} />
        </p>
      ))}
    </>
  );
}

function UserLink({ name, namespace }: { name: string; namespace: string | undefined }) {
  return (
    <a href={linkTo(['activity'], { user: name, namespace })}>
      <Verbatim text={name} />
    </a>
  );
}

function Item({ item, namespace }: { item: AuditItem; namespace: string | undefined }) {
  const { at, lastAt, count, user, as, detail, program, address } = item;
  const what = [objectText(item), item.namespace && `in ${item.namespace}`, detail && `(${detail})`];
  const how = [lastAt && `${count} times until ${timeText(lastAt)}`, programText(program), address && `from ${address}`];
  return (
    <li>
      <Ago at={at} /> <UserLink name={user} namespace={namespace} />
      {as && (
        <>
          {' as '}
          <UserLink name={as} namespace={namespace} />
        </>
      )}{' '}
      <strong>{actionText(item)}</strong> <Verbatim text={what.filter(Boolean).join(' ')} />{' '}
      <small>
        <Verbatim text={how.filter(Boolean).join(' ')} />
      </small>
    </li>
  );
}
