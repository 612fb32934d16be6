/** `depends_on`: a service starts when its dependencies meet their conditions. */
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { KubeObject, PodTemplateSpec } from '../../machinery/kinds/types.ts';
import type { Predecessor } from '../../machinery/pods/compose-options.ts';
import {
  type Awaited,
  type AwaitedState,
  awaitedText,
  restartWithAnnotation,
  startAfter,
} from '../../machinery/pods/start-after.ts';
import { ComposeError } from '../errors.ts';
import { isFalse, isFields, isTrue, pairsOf, type Value, wordOf } from '../value.ts';
import { podGraphOf, serviceGraphOf } from './dependency-graph.ts';
import { healthSource, uninspected } from './health.ts';
import { isJob } from './restart.ts';
import { refuse, reportKey, type Scope } from './scope.ts';

const states: Record<string, AwaitedState> = {
  service_started: 'started',
  service_healthy: 'ready',
  service_completed_successfully: 'completed',
};

const optionOf = (value: Value, key: string) => (isFields(value) ? value.fields.get(key) : undefined);

function awaitedStateOf(value: Value): AwaitedState {
  const condition = optionOf(value, 'condition');
  const word = wordOf(condition) ?? 'service_started';
  const state = ownProperty(states, word);
  if (!state)
    throw new ComposeError(condition!.location, `invalid condition "${word}": expected one of ${Object.keys(states).join(', ')}`);
  return state;
}

interface Dependency {
  other: Scope;
  state: AwaitedState;
  value: Value;
}

/** Only dependencies that the project starts. */
function dependenciesOf(scope: Scope): Dependency[] {
  const { fields, service } = scope;
  return [...pairsOf(fields.get('depends_on'))].flatMap(([name, value]) => {
    const key = `depends_on.${name}`;
    const other = scope.scopeOf(name);
    if (!other) {
      if (!isFalse(optionOf(value, 'required'))) reportKey(scope, value, key, `is ignored: ${name} is no active service`);
      return [];
    }
    if (serviceGraphOf(scope).reaches(name, service))
      throw new ComposeError(scope.fields.get('depends_on')!.location, `dependency cycle: ${service} depends on itself`);
    const state = awaitedStateOf(value);
    const health = state === 'ready' && healthSource(other);
    if (health === 'unknown') reportKey(scope, value, key, `waits only until ${name} runs: ${uninspected}`);
    if (health === 'none')
      refuse(scope, value, key, `neither ${name} nor its image has a health check; add one, or use service_started`);
    if (state !== 'completed' || isJob(other)) return { other, state, value };
    reportKey(scope, value, key, `waits only until ${name} has started, since that has replicas or shares its pod`);
    return { other, state: 'started', value };
  });
}

/** Whether each other service starts after it is healthy, or is its own dependency. */
export function isHealthyBeforeOthers(scope: Scope): boolean {
  const { project, service } = scope;
  const graph = serviceGraphOf(scope);
  const waiting = graph.edgesTo(service).filter(({ value }) => awaitedStateOf(value) === 'ready');

  const startsLater = (one: string) => waiting.some(({ from }) => graph.reaches(one, from));
  return waiting.length > 0 && project.services.keys().every((one) => graph.reaches(service, one) || startsLater(one));
}

/** The dependencies within the service's own pod, which the agent waits for. */
export function startOrderOf(scope: Scope): Predecessor[] {
  const after = new Map(scope.pod === scope.name ? [] : [[scope.pod, false]]);
  for (const { other, state } of dependenciesOf(scope)) {
    if (other.pod === scope.pod) after.set(other.name, state === 'ready' && ['file', 'image'].includes(healthSource(other)));
  }
  const { project, service } = scope;
  const host = project.hosts.get(service);
  if (host !== undefined && serviceGraphOf(scope).reaches(host, service))
    throw new ComposeError(scope.location, `dependency cycle: ${service} uses the network of ${host}, which depends on it`);
  return [...after].map(([container, healthy]) => ({ container, healthy }));
}

/** Delays the pod until its services' dependencies in other pods are met. */
export function withDependencies(members: readonly Scope[], template: PodTemplateSpec): PodTemplateSpec {
  const { pod } = members[0]!;
  const awaited = members.flatMap((scope) =>
    dependenciesOf(scope).flatMap(({ other, state, value }): Awaited[] => {
      if (other.pod === pod) return [];
      const isCycle = members.length > 1 && podGraphOf(scope).reaches(other.pod, pod);
      if (!isCycle) return [{ name: scope.naming.nameOf('Service', other.pod), state }];
      const text = `is ignored: ${other.service} waits for the pod ${pod}, in which this service runs`;
      reportKey(scope, value, `depends_on.${other.service}`, text);
      return [];
    }),
  );
  if (awaited.length === 0) return template;
  const annotations = { ...template.metadata?.annotations, [startAfter]: awaitedText(awaited) };
  return {
    metadata: { ...template.metadata, annotations },
    spec: { ...template.spec!, schedulingGates: [{ name: startAfter }] },
  };
}

/** Records the dependencies with `restart: true`. Those in the same pod are restarted with it anyway. */
export function withRestarts(members: readonly Scope[], workload: KubeObject): KubeObject {
  const { pod, naming } = members[0]!;
  const names = members
    .flatMap(dependenciesOf)
    .filter(({ other, value }) => other.pod !== pod && isTrue(optionOf(value, 'restart')))
    .map(({ other }) => naming.nameOf('Service', other.pod));
  if (names.length === 0) return workload;

  const annotations = { ...workload.metadata.annotations, [restartWithAnnotation]: names.join(',') };
  return { ...workload, metadata: { ...workload.metadata, annotations } };
}
