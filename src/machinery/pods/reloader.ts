/** Reads the annotations of Stakater's Reloader as its function ShouldReload does. Pure. */
import { compiled, containsMatch, patternComplaint } from '../../lib/regex/index.ts';
import type { KubeObject, PodTemplateSpec } from '../kinds/types.ts';
import { parseGoBool } from '../values/go-format.ts';

export const reloaderDomain = 'reloader.stakater.com';

type Annotations = Readonly<Record<string, string>>;
type Annotated = Pick<KubeObject, 'kind' | 'metadata'> & { spec?: { template?: PodTemplateSpec } };

/** When a change of a ConfigMap, or of a Secret, restarts a workload. */
export interface ReloadRule {
  /** Every object that the pods use. */
  auto: boolean;
  /** The objects that the pods use and that have the annotation `match`. */
  search: boolean;
  /** These count whether or not the pods use them, and so do all that match one of the patterns. */
  names: string[];
  patterns: string[];
  excluded: string[];
}

export function reloadRule({ metadata, spec }: Annotated, kind: 'ConfigMap' | 'Secret'): ReloadRule {
  const typed = `${kind.toLowerCase()}.${reloaderDomain}`;
  const keys = [`${typed}/reload`, `${reloaderDomain}/search`, `${reloaderDomain}/auto`, `${typed}/auto`];
  const own = metadata.annotations ?? {};
  // The pod template counts only if the workload has no annotation for this kind.
  const source = keys.some((key) => key in own) ? own : (spec?.template?.metadata?.annotations ?? {});
  const [reload, search, ...auto] = keys.map((key) => source[key]);
  const listed = listIn(reload);
  return {
    auto: auto.some((value) => parseGoBool(value ?? '')),
    search: search === 'true',
    names: listed.filter(isName),
    patterns: usablePatterns(listed),
    excluded: listIn(own[`${kind.toLowerCase()}s.exclude.${reloaderDomain}/reload`]),
  };
}

/** Each pattern is matched against all names in the namespace. Those beyond either limit are ignored, with a warning. */
const patternsMax = 100;
const instructionsMax = 2_000;

function usablePatterns(listed: readonly string[]): string[] {
  let instructions = 0;
  const valid = listed
    .filter((one) => !isName(one))
    .slice(0, patternsMax)
    .filter(isPattern);
  return valid.filter((pattern) => {
    instructions += compiled(anchored(pattern)).steps.length;
    return instructions <= instructionsMax;
  });
}

export const matchesPattern = (name: string, pattern: string): boolean => containsMatch(name, anchored(pattern));

/** Whether these pods are Reloader itself, from whatever registry. Its annotations are then left to it. */
export function isReloader({ spec }: Annotated): boolean {
  return spec?.template?.spec?.containers.some(({ image = '' }) => /(^|\/)reloader([:@]|$)/.test(image)) ?? false;
}

const restartedKinds = ['Deployment', 'StatefulSet', 'DaemonSet'];

/** One warning per Reloader annotation that has no effect on this workload. */
export function ignoredReloaderAnnotations({ kind = '', metadata, spec }: Annotated): string[] {
  const problems = (annotations: Annotations = {}, inTemplate: boolean) =>
    Object.entries(annotations).flatMap(([key, value]) => {
      if (!key.split('/')[0]?.endsWith(reloaderDomain) || isWrittenByReloader(key)) return [];
      const problem = restartedKinds.includes(kind) ? problemOf(key, value, inTemplate) : `a ${kind} is never restarted`;
      return problem ? [`annotation ${key} has no effect: ${problem}`] : [];
    });
  return [...problems(metadata.annotations, false), ...problems(spec?.template?.metadata?.annotations, true)];
}

function problemOf(key: string, value: string, inTemplate: boolean): string | undefined {
  const option = key.replace(reloaderDomain, '');
  if (/^(configmap\.|secret\.)?\/auto$/.test(option))
    return parseGoBool(value) === undefined ? 'the value must be "true" or "false"' : undefined;
  if (option === '/search') return ['true', 'false'].includes(value) ? undefined : 'the value must be "true" or "false"';
  if (/^(configmap|secret)s\.exclude\.\/reload$/.test(option))
    return inTemplate ? 'it belongs on the workload, not in the pod template' : undefined;
  if (/^\/(match|ignore)$/.test(option)) return 'it belongs on a ConfigMap or Secret';
  if (!/^(configmap|secret)\.\/reload$/.test(option)) return 'it is not supported';
  const listed = listIn(value);
  const usable = new Set(usablePatterns(listed));
  const ignored = listed.find((one) => !isName(one) && !usable.has(one));
  if (ignored === undefined) return undefined;
  if (!isPattern(ignored)) return `${JSON.stringify(ignored)} is not a valid regular expression`;
  return `${JSON.stringify(ignored)} exceeds the limit of ${patternsMax} regular expressions with ${instructionsMax} instructions in all; list names instead`;
}

const isWrittenByReloader = (key: string) => /\/(last-reloaded-from|paused-at)$/.test(key);
/** A valid name is matched literally, although its dots are regex wildcards. That avoids watching the whole namespace. */
const isName = (text: string) => /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/.test(text);
const isPattern = (text: string) => patternComplaint(anchored(text)) === undefined;
const anchored = (pattern: string) => `^${pattern}$`;
const listIn = (list = '') => list.split(',').flatMap((one) => one.trim() || []);
