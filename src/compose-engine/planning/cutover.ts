import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { dnsAliasesAnnotation } from '../../machinery/pods/compose-options.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { keyOf, serviceOf } from '../project/project-objects.ts';

export interface Cutover {
  /** Written before the workloads. They only add. */
  first: KubeObject[];
  /** Each is written when the new version of its service is healthy. */
  whenHealthy: KubeObject[];
  /** Written when all are healthy, since the old versions of other services may depend on them. */
  last: KubeObject[];
}

type Port = NonNullable<NonNullable<Service['spec']>['ports']>[number];

/** `running`: the services that have a container to keep reachable. */
export function planCutover(wanted: readonly KubeObject[], present: readonly KubeObject[], running: readonly string[]): Cutover {
  const cutover: Cutover = { first: [], whenHealthy: [], last: [] };
  for (const object of wanted) {
    const before = present.find((one) => keyOf(one) === keyOf(object));
    const isInUse = running.includes(serviceOf(object) ?? '') || (object.kind === 'Middleware' && before !== undefined);
    if (sharesPort(object, present)) {
      cutover.last.push(object);
      continue;
    }

    const interim = isInUse ? interimOf(object, before) : object;
    if (interim) cutover.first.push(interim);
    if (sameJson(interim, object)) continue;

    const affectsOthers = object.kind === 'NetworkPolicy' || sharesPort(before, wanted) || lostAliases(object, before).length > 0;
    cutover[affectsOthers ? 'last' : 'whenHealthy'].push(object);
  }
  return cutover;
}

/** The form that serves both versions. Undefined: it stays as it is for now. */
function interimOf(object: KubeObject, before: KubeObject | undefined): KubeObject | undefined {
  switch (object.kind) {
    case 'Service':
      return before ? widenedService(object as Service, before as Service) : object;
    case 'NetworkPolicy':
      return before && widenedPolicy(object as NetworkPolicy, before as NetworkPolicy);
    case 'IngressRoute':
    case 'Middleware':
      return before && sameJson(specOf(object), specOf(before)) ? object : undefined;
    default:
      return object;
  }
}

const specOf = (object: KubeObject) => (object as { spec?: unknown }).spec;
const isSamePort = (a: Port, b: Port) => a.port === b.port && a.protocol === b.protocol;
const aliasesOf = (object: KubeObject | undefined) => object?.metadata.annotations?.[dnsAliasesAnnotation]?.split(',') ?? [];

const lostAliases = (object: KubeObject, before: KubeObject | undefined) =>
  aliasesOf(before).filter((name) => !aliasesOf(object).includes(name));

/** Whether another Service publishes one of its ports. Only one can have it at a time. */
function sharesPort(object: KubeObject | undefined, others: readonly KubeObject[]): boolean {
  if (!object) return false;

  const portsOf = ({ spec }: Service) => (spec?.type === 'LoadBalancer' && spec.ports) || [];
  const taken = others.filter((one) => keyOf(one) !== keyOf(object)).flatMap((one) => portsOf(one as Service));
  return portsOf(object as Service).some((port) => taken.some((one) => isSamePort(one, port)));
}

function widenedService(wanted: Service, before: Service): Service {
  const service = structuredClone(wanted);
  for (const { nodePort: _, ...old } of before.spec?.ports ?? []) {
    const ports = service.spec!.ports ?? [];
    const same = ports.find((port) => isSamePort(port, old));
    if (!same) service.spec!.ports = [...ports, old];
    else if (same.targetPort && old.targetPort) same.targetPort = old.targetPort;
  }

  const aliases = [...aliasesOf(wanted), ...lostAliases(wanted, before)].join(',');
  if (aliases) service.metadata.annotations = { ...service.metadata.annotations, [dnsAliasesAnnotation]: aliases };
  return service;
}

function widenedPolicy(wanted: NetworkPolicy, before: NetworkPolicy): NetworkPolicy {
  const union = <Rule>(rules: Rule[] = [], old: Rule[] = []) => [
    ...rules,
    ...old.filter((rule) => !rules.some((one) => sameJson(one, rule))),
  ];

  const policy = structuredClone(wanted);
  const spec = policy.spec!;
  spec.policyTypes = spec.policyTypes!.filter((type) => before.spec?.policyTypes?.includes(type));
  spec.ingress = union(spec.ingress, before.spec?.ingress);
  if (spec.egress) spec.egress = union(spec.egress, before.spec?.egress);
  return policy;
}
