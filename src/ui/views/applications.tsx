/** Workloads grouped by application, unhealthy ones first, with the routes by which external clients reach them. */

import { isLive } from '../client/connection.ts';
import { type Kind, kindNamed, nameOf, pathOf } from '../client/kinds.ts';
import { type KubeObject, type Objects, useObjects } from '../client/live.ts';
import { usePolled } from '../client/polling.ts';
import { type Health, healthOf, healthOrder, objectKey, type Problem, type ProblemList } from '../parts/health.ts';
import { imagesOf, shortImage } from '../parts/images.ts';
import { linkTo } from '../router.ts';
import { ProblemSubject, UnknownChecks, useProblems } from './problems.tsx';

const workloads = ['deployments.apps', 'statefulsets.apps', 'daemonsets.apps', 'cronjobs.batch'];
/** The labels that name an application, broadest first. */
const labels = ['app.kubernetes.io/part-of', 'app.kubernetes.io/instance', 'app.kubernetes.io/name', 'app'];
/** Each poll makes the server scan every Ingress, route and exposed Service. */
const pollIntervalMs = 10_000;

interface Part {
  kind: Kind;
  object: KubeObject;
}

interface Route {
  address: string;
  namespace: string;
  service: string;
  port: string;
  ready: number;
}

/** An Ingress, a Gateway route, or an externally exposed Service. */
interface EntryPoint {
  resource: string;
  kind: string;
  namespace: string;
  name: string;
  ways: Route[];
  problems: string[];
  /** The problems, by service. */
  problemsOf?: Record<string, string[]>;
}

interface Application {
  /** NAMESPACE/NAME */
  id: string;
  parts: Part[];
  entryPoints: EntryPoint[];
  problems: Problem[];
  health: Health;
}

export function Applications({ namespace }: { namespace: string | undefined }) {
  const lists = workloads.map((name) => useParts(name, namespace));
  const parts = lists.flatMap((list) => list.parts);
  const services = useParts('services', namespace);

  const query = new URLSearchParams({ of: 'ways', ...(namespace && { namespace }) });
  const routes = usePolled<{ entrances: EntryPoint[]; unread?: string[] }>(`/kontiki/why?${query}`, pollIntervalMs);
  const { entrances: entryPoints = [], unread = [] } = routes.result ?? {};
  const found = useProblems(namespace);
  const failures = [...lists, services, routes, found].flatMap(({ failure }) => failure ?? []);

  const groups = Map.groupBy(parts, ({ object: { metadata } }) => `${metadata.namespace}/${applicationOf(metadata)}`);
  const sorted = [...groups]
    .map(([id, group]) =>
      assessed(id, group, servicesOf(group, services.parts), entryPoints, isLive.value ? found.result : undefined),
    )
    .sort((a, b) => healthOrder.indexOf(a.health) - healthOrder.indexOf(b.health) || a.id.localeCompare(b.id));
  const known = new Set(sorted.flatMap((application) => application.entryPoints).map(objectKey));
  const lost = entryPoints.filter((entryPoint) => !known.has(objectKey(entryPoint)) && entryPoint.problems.length > 0);

  return (
    <>
      <h1>Applications</h1>
      {failures.map((failure) => (
        <p key={failure} role="alert">
          {failure}
        </p>
      ))}
      {unread.length > 0 && <p class="note">Not shown, since you may not list them: {unread.join(', ')}.</p>}
      {sorted.length === 0 && failures.length === 0 && (
        <p class="note">
          {lists.some(({ loading }) => loading) ? 'Loading …' : `No applications${namespace ? ` in ${namespace}` : ''}.`}
        </p>
      )}
      {found.result && <UnknownChecks {...found.result} />}
      {lost.length > 0 && (
        <section class="problem-list" aria-label="Routes without an application">
          {lost.map((entryPoint) => (
            <article key={objectKey(entryPoint)}>
              <h2>Route without an application</h2>
              <Routes entrance={entryPoint} />
            </article>
          ))}
        </section>
      )}
      <div class="cards">
        {sorted.map((application) => (
          <ApplicationCard key={application.id} {...application} />
        ))}
      </div>
    </>
  );
}

function assessed(
  id: string,
  parts: Part[],
  services: Part[],
  allEntryPoints: EntryPoint[],
  list: ProblemList | undefined,
): Application {
  const entryPoints = entryPointsOf(services, allEntryPoints);
  const members = [...parts, ...services];
  const problems = list?.problems.filter((problem) => members.some((part) => concerns(problem, part))) ?? [];

  const hasBrokenRoute = entryPoints.some((entryPoint) => entryPoint.problems.length > 0);
  const lacksPods = parts.map(({ object }) => podCounts(object)).some(({ ready, wanted }) => ready < wanted);
  return { id, parts, entryPoints, problems, health: healthOf({ problems, hasBrokenRoute, lacksPods }, list) };
}

interface WorkloadSpec {
  template?: { spec?: { volumes?: { persistentVolumeClaim?: { claimName: string } }[] } };
  volumeClaimTemplates?: { metadata?: { name?: string } }[];
}

/** Whether the problem is about this object, one of its Jobs or one of its PVCs. */
function concerns({ resource, namespace, name }: Problem, { kind, object: { metadata, spec } }: Part): boolean {
  if (namespace !== metadata.namespace) return false;
  if (resource === nameOf(kind)) return name === metadata.name;

  // CronJobs and StatefulSets append a number to the names of what they create.
  const stem = /^(.*)-\d+$/.exec(name)?.[1];
  if (resource === 'jobs.batch') return kind.resource === 'cronjobs' && stem === metadata.name;
  if (resource !== 'persistentvolumeclaims') return false;

  const { template, volumeClaimTemplates = [] } = spec as WorkloadSpec;
  const isMounted = template?.spec?.volumes?.some((volume) => volume.persistentVolumeClaim?.claimName === name);
  return isMounted || volumeClaimTemplates.some((claim) => stem === `${claim.metadata?.name}-${metadata.name}`);
}

function ApplicationCard({ id, parts, entryPoints, problems, health }: Application) {
  const [namespace, name] = id.split('/');
  return (
    <section class={`card ${health}`}>
      <h2>
        {name} <small>in {namespace}</small> {health !== 'healthy' && <span class="badge">{health}</span>}
      </h2>
      {problems.map((problem) => (
        <p key={problem.id}>
          <ProblemSubject {...problem} />: {problem.causes?.[0]?.why ?? problem.why[0] ?? problem.state}
        </p>
      ))}
      <ul>
        {parts.map((part) => (
          <PartLine key={part.object.metadata.uid} {...part} />
        ))}
      </ul>
      {entryPoints.map((entryPoint) => (
        <Routes key={objectKey(entryPoint)} entrance={entryPoint} />
      ))}
    </section>
  );
}

function Routes({ entrance: { resource, kind, namespace, name, ways, problems } }: { entrance: EntryPoint }) {
  return (
    <div class="ways">
      <h3>
        {kind} <a href={linkTo([resource, namespace, name])}>{name}</a>
      </h3>
      <ul>
        {ways.map(({ address, namespace: home, service, port, ready }) => (
          <li key={`${address} ${service}:${port}`}>
            <Address text={address} />
            {resource !== 'services' && (
              <>
                {' '}
                via <a href={linkTo(['services', home, service])}>{service}</a>
                {port && `:${port}`}
              </>
            )}{' '}
            to <span class={ready > 0 ? 'good' : 'bad'}>{ready === 1 ? '1 ready pod' : `${ready || 'no'} ready pods`}</span>
          </li>
        ))}
        {problems.map((problem) => (
          <li key={problem} class="bad">
            {problem}
          </li>
        ))}
      </ul>
    </div>
  );
}

/** A link, if a browser can open it. */
function Address({ text }: { text: string }) {
  const isPage = /^https?:\/\/[^*]+$/.test(text);
  if (!isPage) return <span>{text.replace('://*', '://ANY-NODE')}</span>;
  return (
    <a href={text} target="_blank" rel="noopener noreferrer">
      {text.replace(/^https?:\/\//, '')}
    </a>
  );
}

function useParts(name: string, namespace: string | undefined): { parts: Part[] } & Omit<Objects, 'items'> {
  const kind = kindNamed(name);
  const { items, ...state } = useObjects(kind && pathOf(kind, namespace));
  return { parts: kind ? items.map((object) => ({ kind, object })) : [], ...state };
}

const applicationOf = ({ labels: own = {}, name }: KubeObject['metadata']) =>
  labels.map((label) => own[label]).find(Boolean) ?? name;

function podCounts({ spec, status }: KubeObject): { ready: number; wanted: number } {
  const { replicas, readyReplicas, numberReady, desiredNumberScheduled } = (status ?? {}) as Record<string, number | undefined>;
  return { ready: numberReady ?? readyReplicas ?? 0, wanted: desiredNumberScheduled ?? Number(spec?.replicas ?? replicas ?? 0) };
}

function PartLine({ kind, object }: Part) {
  const { name, namespace = '' } = object.metadata;
  const { ready, wanted } = podCounts(object);
  return (
    <li>
      <a href={linkTo([nameOf(kind), namespace, name])}>{name}</a>{' '}
      {kind.resource === 'cronjobs' ? (
        <small>{object.status?.lastScheduleTime ? `schedule “${object.spec?.schedule}”` : 'no scheduled run yet'}</small>
      ) : (
        <span class={ready < wanted ? 'bad' : 'good'}>
          {ready} of {wanted} ready
        </span>
      )}{' '}
      <small class="image">{imagesOf(object.spec).map(shortImage).join(', ')}</small>
    </li>
  );
}

type Labels = Record<string, string>;

/** The Services that select the pods of these workloads. */
function servicesOf(group: readonly Part[], services: readonly Part[]): Part[] {
  const home = group[0]?.object.metadata.namespace;
  const podLabels = group.map(
    ({ object }) => (object.spec?.template as { metadata?: { labels?: Labels } })?.metadata?.labels ?? {},
  );
  return services.filter(({ object: { metadata, spec } }) => {
    const selector = Object.entries((spec?.selector as Labels) ?? {});
    const selectsGroup = selector.length > 0 && podLabels.some((own) => selector.every(([key, value]) => own[key] === value));
    return metadata.namespace === home && selectsGroup;
  });
}

/** The entry points that route to these Services of one namespace, reduced to those routes and their problems. */
function entryPointsOf(services: readonly Part[], entryPoints: readonly EntryPoint[]): EntryPoint[] {
  const home = services[0]?.object.metadata.namespace;
  const names = new Set(services.map(({ object }) => object.metadata.name));
  return entryPoints.flatMap((entryPoint) => {
    const routes = entryPoint.ways.filter(({ namespace, service }) => namespace === home && names.has(service));
    const others = entryPoint.ways.filter((route) => !routes.includes(route)).map(({ service }) => service);
    const isOwn = (problem: string) => !others.some((service) => entryPoint.problemsOf?.[service]?.includes(problem));
    return routes.length > 0 ? [{ ...entryPoint, ways: routes, problems: entryPoint.problems.filter(isOwn) }] : [];
  });
}
