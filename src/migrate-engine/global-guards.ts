/**
 * Finds the access rules that an Ingress controller of the source applies to all its routes. The built-in controller reads none of
 * them, so its routes would be open. Pure.
 */
import { helmChartConfigs } from '../machinery/helm/helm-charts.ts';
import type { ConfigMap, KubeObject, PodSpec, Service } from '../machinery/kinds/types.ts';
import { configMaps, services } from '../machinery/resources/resources.ts';
import { listed } from '../machinery/values/words.ts';
import { type Entry, titleOf, typeOf } from './archive.ts';
import { podSpecOf } from './claim-users.ts';
import type { Remark } from './plan-types.ts';

/** Traefik's options and variables. A middleware's name does not show whether it guards, so each counts. */
const entryPointOption = /^(?:--|traefik_)entrypoints[._].+[._]http[._](?:middlewares|tls[._]options)\b/i;
/** The same in its static configuration or its chart's values, in YAML, TOML or JSON. */
const middlewareKey = /^[^#\n]*\bmiddlewares["']?\s*[:=](?!\s*\[\s*\])/im;
/** The keys of the ConfigMaps of ingress-nginx and HAProxy Ingress. A snippet may hold any rule. */
const guardKey =
  /^(?:(?:white|allow|deny)list-source-range|(?:white|black|allow-|deny-)list|block-(?:cidrs|user-agents|referers)|(?:global-)?auth-(?:url|secret|tls-secret)|(?:http|server|location)-snippet|proxy-body-size)$/;

const containersOf = (pod: PodSpec | undefined) => pod?.containers ?? [];
const wordsOf = (pod: PodSpec | undefined) =>
  containersOf(pod).flatMap(({ command = [], args = [], env = [] }) => [...command, ...args, ...env.map(({ name }) => name)]);

/** Those that the controller mounts, or names in `--configmap=NAMESPACE/NAME`. As NAMESPACE/NAME. */
function configMapsOf(workload: KubeObject): string[] {
  const { namespace } = workload.metadata;
  const pod = podSpecOf(workload);
  const named = wordsOf(pod).flatMap((word) => /^--configmap=(.+)$/.exec(word)?.[1]?.replace(/^\$\(\w+\)/, `${namespace}`) ?? []);
  return [...named, ...(pod?.volumes ?? []).flatMap(({ configMap }) => (configMap ? `${namespace}/${configMap.name}` : []))];
}

function guardsInConfigMap({ data = {} }: ConfigMap): string[] {
  const isGuard = ([key, text]: [string, string]) =>
    (guardKey.test(key) && text.trim() !== '') || (/entrypoints/i.test(text) && middlewareKey.test(text));
  return Object.entries(data)
    .filter(isGuard)
    .map(([key]) => key);
}

function guardsInService({ metadata, spec }: Service): string[] {
  const ranges =
    spec?.loadBalancerSourceRanges ?? metadata.annotations?.['service.beta.kubernetes.io/load-balancer-source-ranges'];
  return ranges?.length ? ['loadBalancerSourceRanges'] : [];
}

function guardsInValues({ spec }: KubeObject & { spec?: { valuesContent?: string; values?: object } }): string[] {
  const text = `${spec?.valuesContent ?? ''}\n${JSON.stringify(spec?.values ?? {})}`;
  return middlewareKey.test(text) ? ['middlewares'] : [];
}

/** `replaced`: the objects of the controllers whose classes the built-in one takes over, with their HelmChartConfigs. */
export function globalGuards(entries: readonly Entry[], replaced: ReadonlySet<KubeObject>): Remark[] {
  const read = new Set([...replaced].flatMap(configMapsOf));

  function guardsIn({ resource, object }: Entry): string[] {
    const type = typeOf(resource);
    const { namespace, name } = object.metadata;
    if (type === typeOf(configMaps)) return read.has(`${namespace}/${name}`) ? guardsInConfigMap(object) : [];
    if (!replaced.has(object)) return [];
    if (type === typeOf(services)) return guardsInService(object);
    if (type === typeOf(helmChartConfigs)) return guardsInValues(object);
    return wordsOf(podSpecOf(object)).flatMap((word) => entryPointOption.exec(word)?.[0] ?? []);
  }

  return entries.flatMap((entry) => {
    const guards = guardsIn(entry);
    if (guards.length === 0) return [];

    const object = titleOf(entry);
    const fix = `put these rules on each Ingress of the source, export again, and add --except ${object}`;
    return { object, message: `all routes would lose the access rules in its ${listed(guards)}: ${fix}` };
  });
}
