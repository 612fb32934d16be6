/** Makes each pod template identify one version of its service: its configuration, and the release whose dependencies it awaits. */

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Converted } from '../../compose/convert.ts';
import { projectLabel } from '../../compose/names.ts';
import { contentKeysOf, contentReferencesOf, versioned } from '../../compose/pod-content.ts';
import type { KubeObject, PodTemplateSpec, Secret } from '../../machinery/kinds/types.ts';
import { restartsWith, restartWithAnnotation, versionAnnotation } from '../../machinery/pods/start-after.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import { stoppedKey } from '../../machinery/workloads/compose-release.ts';
import { freeQuota, isForbidden } from '../project/allowance.ts';
import { counterpart, dryRun, keyOf, serviceOf, templateOf, withImages } from '../project/project-objects.ts';
import { dependenciesOf, inStartOrder } from '../project/start-order.ts';
import { hasFinished, isStopped } from '../project/workload-state.ts';
import type { Api } from '../session.ts';
import { hidesPlainVariable, type ShellOf, withDeployedSpelling } from './plain-values.ts';

export interface VersionFacts {
  /** The conversion with `hasPlainValues`. */
  exposed: Converted;
  /** The objects of all projects in the namespace. */
  deployed: readonly KubeObject[];
  /** It gets new pods even if the files are unchanged. */
  isOutdated(workload: KubeObject): boolean;
  /** By container: the image that a rollback has pinned, if the file's tag still names it. */
  pinsOf?(present: KubeObject): Record<string, string>;
  shellOf?: ShellOf;
  /** All its containers have exited. */
  hasExited(workload: KubeObject): boolean;
}

/** A workload with the ConfigMaps and Secrets that it uses. */
interface Version {
  workload: KubeObject;
  content: KubeObject[];
}

/** Also puts the workloads in start order, so that none takes the old version of a dependency for the new one. */
export async function withVersions(api: Api, found: Converted, facts: VersionFacts) {
  const id = randomBytes(5).toString('hex');
  const deployed = facts.deployed.filter(({ metadata }) => metadata.labels?.[projectLabel] === found.project);
  const workloads = inStartOrder(found.objects.filter(templateOf));
  const recreated = new Set<string>();
  const versions: Version[] = [];
  const warnings: string[] = [];
  const unchanged: string[] = [];
  const continued: string[] = [];
  const reserve = await reservations(api, deployed, facts.exposed.objects);

  for (const workload of workloads) {
    const present = counterpart(deployed, workload);
    const exposed = versionOf(counterpart(facts.exposed.objects, workload)!, facts.exposed);
    let next = immutable(versionOf(workload, found), deployed, id);

    let kept: Version | undefined;
    if (present && !facts.isOutdated(workload)) {
      // A new pod would lack the files in the container, so an unchanged service also keeps its plain values.
      const plain = { ...exposed, workload: withDeployedSpelling(exposed.workload, present, facts.shellOf) };
      const pinned = (one: Version) => ({ ...one, workload: withImages(one.workload, facts.pinsOf?.(present) ?? {}) });
      const candidates = [withId(next, idOf(present)), plain, withId(plain, idOf(present))];
      kept = await findDeployed(api, candidates.map(pinned), present, deployed);
      if (kept) next = pinned(next);
    }
    if (present && !kept) recreated.add(workload.metadata.name);

    const isIdle = present && (isStopped(present) || hasFinished(present) || facts.hasExited(present));
    const followsOthers = restartsWith(workload).some((name) => recreated.has(name));
    if (kept && (isIdle || !followsOthers)) continued.push(keyOf(workload));
    if (isIdle || followsOthers) kept = undefined;
    const isRefused = !kept && !(await reserve(next.content));
    if (kept && present) unchanged.push(keyOf(workload));
    versions.push(kept ?? withId(isRefused ? exposed : next, id));

    if (isRefused) {
      const lost = [
        ...(secretCount(next) > secretCount(exposed) ? ['the role view can read the values of its variables'] : []),
        ...(exposed.content.length > 0 ? ['its files change in place, also for its old version'] : []),
      ];
      warnings.push(`${serviceOf(workload)}: ${lost.join(', and ')}: your role or a quota allows no further Secret or ConfigMap`);
    } else if (kept && secretCount(next) > secretCount(kept)) {
      const fix = 'they move to a Secret with its next change, or with up --force-recreate. Change its passwords then';
      warnings.push(`${serviceOf(workload)}: the role view can read the values of its variables; ${fix}`);
    } else if (present && hidesPlainVariable(present, next.workload, next.content)) {
      warnings.push(
        `${serviceOf(workload)}: the role view could read the variables of its earlier revisions; change its passwords`,
      );
    }
  }

  const replaced = new Set(workloads.flatMap((workload) => [workload, ...versionOf(workload, found).content]));
  const content = new Map(versions.flatMap((version) => version.content).map((object) => [keyOf(object), object]));
  const others = found.objects.filter((object) => !replaced.has(object));
  const objects = [...content.values(), ...others, ...versions.map(({ workload }) => workload)];
  return { found: { ...found, objects }, warnings, unchanged, continued };
}

/** Returns a function that tells whether further content can be created. It leaves room for `plain`, which is the fallback. */
async function reservations(api: Api, deployed: readonly KubeObject[], plain: readonly KubeObject[]) {
  const free = { Secret: await freeQuota(api, r.secrets), ConfigMap: await freeQuota(api, r.configMaps) };
  const reserved = plain.filter((object) => !counterpart(deployed, object));

  return async (content: readonly KubeObject[]): Promise<boolean> => {
    const added = content.filter((object) => !counterpart([...deployed, ...reserved], object));
    for (const object of added) {
      const needed = [...reserved, ...added].filter(({ kind }) => kind === object.kind).length;
      if (needed > free[object.kind as keyof typeof free] || (await isForbidden(api, object))) return false;
    }

    reserved.push(...added);
    return true;
  };
}

const idOf = (workload: KubeObject) => templateOf(workload)?.metadata?.annotations?.[versionAnnotation];
const secretCount = ({ content }: Version) => content.filter(({ kind }) => kind === 'Secret').length;

function versionOf(workload: KubeObject, { objects }: Converted): Version {
  const keys = contentKeysOf(templateOf(workload)!.spec);
  return { workload, content: objects.filter((object) => keys.includes(keyOf(object))) };
}

function immutable(version: Version, deployed: readonly KubeObject[], id: string): Version {
  const copies = new Map(version.content.map((object) => [keyOf(object), versioned(object, deployed, id)]));
  const workload = structuredClone(version.workload);
  for (const { key, rename } of contentReferencesOf(templateOf(workload)!.spec)) {
    const copy = copies.get(key);
    if (copy) rename(copy.metadata.name);
  }
  return { workload, content: [...copies.values()] };
}

function withId(version: Version, id: string | undefined): Version {
  if (id === undefined || dependenciesOf(version.workload).length === 0) return version;

  const workload = structuredClone(version.workload);
  const annotations = templateOf(workload)!.metadata!.annotations!;
  annotations[versionAnnotation] = id;
  if (restartsWith(workload).length > 0) annotations[restartWithAnnotation] = restartsWith(workload).join(',');
  return { ...version, workload };
}

/** The first candidate that would leave the pods of `present` alone. */
async function findDeployed(api: Api, candidates: Version[], present: KubeObject, deployed: KubeObject[]) {
  for (const [index, candidate] of candidates.entries()) {
    if (candidates.slice(0, index).some((tried) => isDeepStrictEqual(tried, candidate))) continue;
    if (await isUnchanged(api, present, { objects: [candidate.workload, ...candidate.content] }, deployed)) return candidate;
  }
  return undefined;
}

/** Whether applying `objects` leaves the workload's pods alone. */
async function isUnchanged(
  api: Api,
  present: KubeObject,
  { objects }: Pick<Converted, 'objects'>,
  former: KubeObject[],
): Promise<boolean> {
  const wanted = objects.find((object) => keyOf(object) === keyOf(present));
  if (!wanted) return false;
  let applied: PodTemplateSpec | undefined;
  try {
    applied = templateOf(await dryRun(api, wanted, true));
  } catch (error) {
    if (isReason(error, 'Invalid')) return false;
    throw error;
  }
  // A changed Secret replaces the pods, too.
  const hasSameSecrets = (applied?.spec?.volumes ?? []).every(({ secret }) => {
    const dataIn = (all: readonly KubeObject[]) =>
      all.find((object): object is Secret => keyOf(object) === `Secret/${secret?.secretName}`)?.data;
    const isExternal = dataIn(objects) === undefined;
    return isExternal || isDeepStrictEqual(dataIn(objects), dataIn(former));
  });
  return hasSameSecrets && isDeepStrictEqual(asStarted(applied!), asStarted(templateOf(present)!));
}

/** Without the selector that stops a DaemonSet. */
function asStarted(template: PodTemplateSpec): PodTemplateSpec {
  const { [stoppedKey]: _, ...nodeSelector } = template.spec!.nodeSelector ?? {};
  return { ...template, spec: { ...template.spec!, nodeSelector } };
}
