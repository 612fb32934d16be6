/** The pods on the page of a workload, a Service or a node. */
import { kindNamed, pathOf } from '../client/kinds.ts';
import { type KubeObject, useObjects, useTable } from '../client/live.ts';
import { containersOf, type PodSpec, type PodStatus } from '../client/pod-spec.ts';
import { ContainerState } from '../parts/container-state.tsx';
import { currentState, stateSummary } from '../parts/container-text.ts';
import { linkTo } from '../router.ts';
import { Rows } from './kind-list.tsx';

/** With more pods, their containers are not shown: that takes the whole objects. */
const podsMax = 500;
/** Further containers are only counted. */
const containersMax = 30;
/** The pods of a CronJob's older Jobs are not shown. */
const jobsMax = 20;

interface PodsProps {
  namespace?: string | undefined;
  /** As a query. */
  selector: string;
  withContainers?: boolean;
}

export function Pods({ namespace, selector, withContainers = false }: PodsProps) {
  const kind = kindNamed('pods');
  const path = kind && `${pathOf(kind, namespace)}?${selector}`;
  const { rows, columns, failure, loading } = useTable(path);
  if (!kind || !path) return null;
  return (
    <>
      <section aria-label="Pods">
        <h2>Pods</h2>
        {failure ? (
          <p role="alert">{failure}</p>
        ) : (
          <Rows scope={{ kind, namespace, selector }} columns={columns} rows={rows} total={rows.length} />
        )}
        {withContainers && rows.length > podsMax && <p class="note">Open a pod to see the states of its containers.</p>}
      </section>
      {withContainers && !loading && rows.length > 0 && rows.length <= podsMax && <ContainerStates path={path} />}
    </>
  );
}

/** A CronJob has no selector; its Jobs have. */
export function useJobsSelector({ metadata }: KubeObject) {
  const kind = kindNamed('jobs.batch');
  const { rows, failure, loading } = useTable(kind && pathOf(kind, metadata.namespace));
  const uids = rows
    .map(({ object }) => object.metadata)
    .filter(({ ownerReferences }) => ownerReferences?.some(({ uid }) => uid === metadata.uid))
    .sort((a, b) => (b.creationTimestamp ?? '').localeCompare(a.creationTimestamp ?? ''))
    .slice(0, jobsMax)
    .map(({ uid }) => uid);
  return { selector: uids.length > 0 ? `batch.kubernetes.io/controller-uid in (${uids.join()})` : undefined, failure, loading };
}

export function CronJobPods({ cronJob }: { cronJob: KubeObject }) {
  const { selector, failure, loading } = useJobsSelector(cronJob);
  if (selector)
    return (
      <Pods namespace={cronJob.metadata.namespace} selector={`labelSelector=${encodeURIComponent(selector)}`} withContainers />
    );
  return (
    <section aria-label="Pods">
      <h2>Pods</h2>
      {failure ? <p role="alert">{failure}</p> : <p class="note">{loading ? 'Loading …' : 'It has no Jobs now.'}</p>}
    </section>
  );
}

const urgency = { bad: 0, waiting: 1, good: 2 };

/** Failing containers come first, then those with the most restarts. */
function ContainerStates({ path }: { path: string }) {
  const { items, failure } = useObjects(path);
  const all = items
    .flatMap(({ metadata, spec, status }) =>
      containersOf(spec as unknown as PodSpec, status as PodStatus).map((one) => ({
        ...one,
        pod: metadata,
        state: currentState(one),
        last: stateSummary(one.status?.lastState),
        restarts: one.status?.restartCount ?? 0,
      })),
    )
    .sort(
      (a, b) =>
        urgency[a.state.style] - urgency[b.state.style] || b.restarts - a.restarts || a.pod.name.localeCompare(b.pod.name),
    );
  return (
    <section aria-label="Container states">
      <h2>Container states</h2>
      {failure && <p role="alert">{failure}</p>}
      <ul class="events container-states">
        {all.slice(0, containersMax).map(({ pod, container, role, state, last, restarts }) => (
          <li key={`${pod.uid} ${container.name}`}>
            <span>
              <a href={linkTo(['pods', pod.namespace ?? '', pod.name])}>{pod.name}</a> / {container.name}{' '}
              {role !== 'app' && <small>{role}</small>}
            </span>
            <span>
              <ContainerState {...state} />
            </span>
            <span>
              {restarts === 1 ? '1 restart' : `${restarts} restarts`}
              {last && (
                <>
                  ; last state: <ContainerState {...last} />
                </>
              )}
            </span>
          </li>
        ))}
      </ul>
      {all.length > containersMax && <p class="note">And {all.length - containersMax} more. Failing containers come first.</p>}
    </section>
  );
}
