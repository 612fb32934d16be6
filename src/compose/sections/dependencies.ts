/** `depends_on`: the pods of a service start when those that it names are as far as it wants them. */
import { type Awaited, type AwaitedState, awaitedText, startAfter } from '../../machinery/pods/start-after.ts';
import type { PodTemplateSpec } from '../../machinery/types.ts';
import { ComposeError } from '../errors.ts';
import { hostName } from '../names.ts';
import type { Project } from '../reading/project.ts';
import { fieldsOf, isFields, pairsOf, type Value, wordOf } from '../value.ts';
import { type Scope, tellOf } from './scope.ts';

const states: Record<string, AwaitedState> = {
  service_started: 'started',
  service_healthy: 'ready',
  service_completed_successfully: 'completed',
};

/** Undefined: the service does not depend on the other one. */
export function awaitedStateOf(value: Value | undefined): AwaitedState | undefined {
  if (!value) return undefined;
  const condition = isFields(value) ? fieldsOf(value).get('condition') : undefined;
  const word = wordOf(condition) ?? 'service_started';
  const state = Object.hasOwn(states, word) ? states[word] : undefined;
  if (!state)
    throw new ComposeError(condition!.place, `invalid condition "${word}": expected one of ${Object.keys(states).join(', ')}`);
  return state;
}

/** Those that the project starts. */
function dependenciesOf(project: Project, service: string): [name: string, value: Value][] {
  return [...pairsOf(project.services.get(service)?.fields.get('depends_on'))].filter(([name]) => project.services.has(name));
}

export function withDependencies(scope: Scope, template: PodTemplateSpec): PodTemplateSpec {
  const { service, project, fields } = scope;
  const found = dependenciesOf(project, service);
  if (found.length === 0) return template;
  refuseCircle(project, service, fields.get('depends_on')!);
  const awaited = found.map(([name, value]): Awaited => {
    const restart = isFields(value) ? value.fields.get('restart') : undefined;
    if (wordOf(restart) === 'true') tellOf(scope, restart!, `depends_on.${name}.restart`);
    return { name: hostName(name), state: awaitedStateOf(value)! };
  });
  const annotations = { ...template.metadata?.annotations, [startAfter]: awaitedText(awaited) };
  return {
    ...template,
    metadata: { ...template.metadata, annotations },
    spec: { ...template.spec!, schedulingGates: [{ name: startAfter }] },
  };
}

/** All of them would wait for ever. */
function refuseCircle(project: Project, service: string, { place }: Value): void {
  const seen = new Set<string>();
  const open = dependenciesOf(project, service).map(([name]) => name);
  for (let name = open.pop(); name !== undefined; name = open.pop()) {
    if (name === service) throw new ComposeError(place, `dependency cycle: ${service} depends on itself`);
    if (seen.has(name)) continue;
    seen.add(name);
    open.push(...dependenciesOf(project, name).map(([other]) => other));
  }
}
