/** The objects that refer to a ConfigMap or a Secret. */
import { type DataObject, type UsedBy as Report, usedByPath } from '../../machinery/objects/data-reports.ts';
import { listed } from '../../machinery/values/words.ts';
import { withQuery } from '../client/pages.ts';
import { usePolled } from '../client/polling.ts';
import { Fact } from '../parts/facts.tsx';
import { linkTo } from '../router.ts';

const pollIntervalMs = 10_000;

export function UsedBy({ of }: { of: DataObject }) {
  const { result, failure } = usePolled<Report>(withQuery(usedByPath, { ...of }), pollIntervalMs);
  return (
    <section aria-label="Used by">
      <h2>Used by</h2>
      {failure && <p role="alert">{failure}</p>}
      {!result && !failure && <p class="note">Loading …</p>}
      {result && <Referrers report={result} home={of.namespace} />}
    </section>
  );
}

function Referrers({ report: { kinds, forbidden }, home }: { report: Report; home: string }) {
  const unseen = new Set(forbidden.map(({ kind, where }) => (where === 'elsewhere' ? `${kind} in other namespaces` : kind)));
  return (
    <>
      {kinds.length > 0 && (
        <dl class="facts">
          {kinds.map(({ kind, resource, items, more }) => (
            <Fact key={resource} name={kind}>
              {items.map(({ namespace, name, uses }) => (
                <span key={`${namespace}/${name}`}>
                  <a href={linkTo([resource, ...(namespace ? [namespace] : []), name])}>
                    {namespace && namespace !== home ? `${namespace}/${name}` : name}
                  </a>{' '}
                  <small>{uses.join(', ')}</small>
                </span>
              ))}
              {more > 0 && `and ${more} more`}
            </Fact>
          ))}
        </dl>
      )}
      {unseen.size > 0 && (
        <p class="note">
          {kinds.length > 0 ? 'There may be more.' : 'Unknown: nothing that you may list refers to it.'} You may not list these
          kinds: {listed([...unseen], 'and', unseen.size)}.
        </p>
      )}
      {unseen.size === 0 && kinds.length === 0 && (
        <p class="note">No reference was found. A program, a cluster setting or a custom resource may still use it.</p>
      )}
    </>
  );
}
