/** Decisions about a project's list of releases, and about what a rollback cannot undo. Pure. */

import type { Pod } from '../../machinery/kinds/types.ts';
import { type ReleaseState, writtenVolumesOf } from '../../machinery/workloads/compose-release.ts';
import { containersIn } from '../project/containers.ts';
import { failed } from '../session.ts';

export interface Release {
  number: number;
  state: ReleaseState;
  /** The release that this one has returned to. */
  rollbackOf?: number | undefined;
  /** Set if it has failed and was not rolled back in full: the services that were kept for their volumes. */
  left?: string[] | undefined;
}

/** Older good releases are deleted, with the configuration and the builds that only they have. */
export const goodReleasesMax = 10;
/** Older failed releases are no longer listed. */
const failedReleasesMax = 5;

export const isGood = ({ state }: Release): boolean => state === 'succeeded';
export const isUnfinished = ({ state }: Release): boolean => state === 'pending' || state === 'interrupted';

/** `releases` are in order, here and below. Failures never displace a good release. */
export function expiredReleases<T extends Release>(releases: readonly T[]): T[] {
  const failed = releases.filter(({ state }) => state === 'failed');
  return [...releases.filter(isGood).slice(0, -goodReleasesMax), ...failed.slice(0, -failedReleasesMax)];
}

/** Undefined if all failures since the last good release were rolled back in full. */
export function leftByFailures(releases: readonly Release[]): string[] | undefined {
  const since = releases.slice(releases.findLastIndex(isGood) + 1).filter(({ left }) => left);
  return since.length > 0 ? since.flatMap(({ left }) => left!) : undefined;
}

/** Without a number, each rollback goes one release further back. EngineError if there is no such release. */
export function rollbackTarget<T extends Release>(releases: readonly T[], wanted: number | undefined): T {
  const good = releases.filter(isGood);
  const versionOf = ({ number, rollbackOf }: Release) => rollbackOf ?? number;
  const current = good.at(-1);
  const target = good.findLast(({ number }) => (wanted === undefined ? number < versionOf(current!) : number === wanted));
  if (target) return target;

  const missing =
    wanted === undefined
      ? `no good release${current ? ` before ${versionOf(current)}, whose version is deployed` : ''}`
      : `no good release ${wanted}`;
  throw failed(`nothing was changed: there is ${missing}; see kontiki compose releases`);
}

/** What a rollback cannot undo, one line for each service. `pods`: those of the version that is given up. */
export function dataNotices(pods: readonly Pod[]): string[] {
  const effects = new Map<string, string>();
  for (const { pod, service, status, exitCode } of pods.flatMap(containersIn).filter(({ status }) => status?.containerID)) {
    const isJob = pod.metadata.ownerReferences?.some(({ kind }) => kind === 'Job');
    if (isJob && status?.state?.running && status.restartCount === 0)
      effects.set(service, 'has started, and may still be running');
    else if (isJob || exitCode === 0) effects.set(service, 'has run, and what it has changed stays');
    else if (writtenVolumesOf(pod.spec, service).length > 0)
      effects.set(service, 'has started in its new version, and may have changed its volumes');
  }
  return [...effects].map(([service, effect]) => `data is not rolled back: ${service} ${effect}`);
}
