/**
 * The texts for a restore's plan and progress, for the CLI and the dashboard. Pure. It also runs in browsers, so it imports
 * neither Node.js nor Kubernetes types.
 */

/** A conflict that prevents restoring an object unchanged. */
export interface Clash {
  /** The object as in the title of its step, for example `services/web`. */
  object: string;
  /**
   * `nodePort`: another Service has its port now. `path`: an older Ingress serves the same path. `owner`: the current object of
   * its name has another owner. `deletion`: the current object is being deleted. `volume`: a PVC's data is on nodes that cannot
   * provide it now.
   */
  reason: 'nodePort' | 'path' | 'owner' | 'deletion' | 'volume';
  /** The port, the host with the path, or the nodes. */
  value?: string | undefined;
  /** The current holder. Omitted if the caller may not read it. */
  holder?: { kind: string; namespace?: string | undefined; name: string } | undefined;
  /** True if nothing at all can be restored. */
  isRefused: boolean;
}

export const skipTexts = {
  finished: 'finished, and would run again',
  terminating: 'already being deleted',
  generated: 'managed by controllers, which create what they need',
  event: 'about the former objects',
};
export type SkipReason = keyof typeof skipTexts;

export interface Skipped {
  object: string;
  reason: SkipReason;
}

export type RestorationFailure =
  /** An object has changed since the plan was made. */
  | { reason: 'Changed' }
  /** `message` is the API's. */
  | { reason: 'Refused'; object?: string; message: string };

/** A running or finished restore. */
export interface RestorationRun {
  /** The point in time to restore. */
  at: string;
  revision: number;
  id: string;
  object: string;
  namespace?: string | undefined;
  began: string;
  /** `interrupted`: its node was lost or stopped. What it has written stays, and repeating the restore writes the rest. */
  state: 'running' | 'done' | 'failed' | 'interrupted';
  /** The objects written; an interrupted run may have written a few more. */
  written: number;
  steps: number;
  failure?: RestorationFailure | undefined;
  /** Written objects that could not be rolled back after a failure. */
  left?: string[] | undefined;
}

export function clashText({ object, reason, value, holder }: Clash): string {
  const name = holder && `${holder.kind} ${holder.namespace ? `${holder.namespace}/` : ''}${holder.name}`;
  if (reason === 'deletion') return `${object} is being deleted: wait until it is gone`;
  if (reason === 'volume')
    return `cannot restore the data of ${object} yet: ${value} is down or is still moving it to the trash; retry when the node is Ready`;
  if (reason === 'owner') return `${object} is now owned by ${name ?? 'another object'}, which may overwrite it`;
  if (reason === 'path')
    return `${object} will receive no requests for ${value}: ${name ?? 'another Ingress'} is older and takes precedence`;
  return `${object} cannot use node port ${value}: it is now allocated to ${name ?? 'another Service'}`;
}

export interface ClaimBackup {
  namespace?: string | undefined;
  claim: string;
  name: string;
}

/** For a PVC that does not get its data back. It names the backup, since `latest` could be one of the empty replacement. */
export function backupText({ namespace, claim, name }: ClaimBackup): string {
  const command = `kontiki volume backup restore ${claim} ${name} -n ${namespace}`;
  return `the old data of PVC ${claim} has a backup: to use it, stop the PVC's pods, delete the PVC, and run ${command}`;
}

/** `1200 configmaps, 3 secrets`, in descending order. */
export function countedKinds(steps: readonly { title: string }[]): string {
  const counts = new Map<string, number>();
  for (const { title } of steps) {
    const kind = title.slice(0, title.indexOf('/'));
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  const most = [...counts].sort(([, a], [, b]) => b - a);
  return most.map(([kind, count]) => `${count} ${kind}`).join(', ');
}

/** One line for each reason. More than `namedMax` objects, and Events, are only counted. */
export function skippedLines(skipped: readonly Skipped[], namedMax: number): string[] {
  return Object.entries(skipTexts).flatMap(([reason, text]) => {
    const titles = skipped.filter((one) => one.reason === reason).map(({ object }) => object);
    if (titles.length === 0) return [];

    const isCounted = reason === 'event' || titles.length > namedMax;
    return `Not restored (${text}): ${isCounted ? countedKinds(titles.map((title) => ({ title }))) : titles.join(', ')}`;
  });
}

/** The updates to show. The adoption of an object that the plan creates is part of that creation. */
export function shownUpdates<T extends { verb: string; title: string }>(steps: readonly T[]): T[] {
  const created = new Set(steps.filter(({ verb }) => verb === 'create').map(({ title }) => title));
  return steps.filter(({ title }) => !created.has(title));
}

export function failureText(failure: RestorationFailure): string {
  if (failure.reason === 'Changed') return 'objects have changed since the restore was planned: review the new plan and retry';
  return failure.object ? `${failure.object} was rejected: ${failure.message}` : failure.message;
}

/** The progress or outcome. `name`: how to refer to the object; `it` where its name is already shown. */
export function runText({ object, state, written, steps, failure, left = [] }: RestorationRun, name = object): string {
  if (state === 'done') return `${name} was restored`;
  if (state === 'running') return `${written} of ${steps} objects restored`;
  if (state === 'interrupted')
    return `the restore was interrupted after at least ${written} of ${steps} objects: restore ${name} again to finish`;
  const outcome = left.length === 0 ? 'nothing was changed' : `not rolled back: ${left.join(', ')}`;
  return `${failure ? `${failureText(failure)}; ` : ''}${outcome}`;
}
