/** Recent changes by users and clients, each linked to the object's history. */
import { programText } from '../../history/client/author-text.ts';
import type { RecentChange } from '../../history/client/responses.ts';
import { usePolled } from '../client/polling.ts';
import { Ago } from '../parts/times.tsx';
import { linkTo } from '../router.ts';

const pollIntervalMs = 10_000;

export function RecentChanges({ namespace }: { namespace: string | undefined }) {
  const query = new URLSearchParams(namespace && { namespace });
  const { result, failure } = usePolled<{ changes: RecentChange[] }>(`/kontiki/history/recent?${query}`, pollIntervalMs);
  return (
    <section aria-label="Recent changes">
      <h2>Recent changes</h2>
      {failure && <p class="note">{failure}</p>}
      {result?.changes.length === 0 && <p class="note">No changes in the retained history.</p>}
      <ol class="events">
        {result?.changes.map((change) => (
          <li key={`${change.at} ${change.user} ${change.did} ${change.objects[0]?.name}`}>
            <ChangeLine change={change} />
          </li>
        ))}
      </ol>
    </section>
  );
}

function ChangeLine({ change: { at, user, program, did, objects, count, how } }: { change: RecentChange }) {
  return (
    <>
      <Ago at={at} /> <Author name={user} /> {did}{' '}
      {objects.map(({ resource, kind, namespace, name }, index) => (
        <span key={`${resource}/${namespace}/${name}`}>
          {index > 0 && (index === count - 1 ? ' and ' : ', ')}
          {kind}{' '}
          <a href={linkTo([resource, ...(namespace ? [namespace] : []), name], { view: 'History' })}>
            {namespace && namespace !== 'default' ? `${namespace}/${name}` : name}
          </a>
        </span>
      ))}
      {count > objects.length && ` and ${count - objects.length} more`}
      {how && ` ${how}`} {program && <small>{program === 'kontiki-ui' ? 'in the dashboard' : programText(program)}</small>}
    </>
  );
}

const account = /^system:serviceaccount:([^:]+):(.+)$/;

/** Shows users by name, and in-cluster clients by service account. */
function Author({ name }: { name: string }) {
  const [, namespace, program] = account.exec(name) ?? [];
  return program ? (
    <>
      ServiceAccount <strong>{program}</strong> in {namespace}
    </>
  ) : (
    <strong>{name}</strong>
  );
}
