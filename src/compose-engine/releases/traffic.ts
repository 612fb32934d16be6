/** Writes a release's objects other than its workloads, in the order of a cutover. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import { fallbackAnnotation } from '../../machinery/workloads/compose-release.ts';
import type { Cutover } from '../planning/cutover.ts';
import { ifAllowed } from '../project/allowance.ts';
import { despiteOutage } from '../project/outage.ts';
import {
  apply,
  isVip,
  labelled,
  type Made,
  patchUnowned,
  removeAll,
  serviceOf,
  servicesIn,
  workloadKinds,
} from '../project/project-objects.ts';
import type { Session } from '../session.ts';
import { removeStandbys } from './fallback.ts';
import type { Attempt } from './release.ts';

interface TrafficOptions extends Pick<Attempt, 'guarded' | 'signal'> {
  project: string;
  force: boolean;
  /** The Services, routes and policies that the release removes. */
  removed: readonly Made[];
}

export function warnOfMissingVip({ reporter }: Session, vip: KubeObject): void {
  const cause = `your role or a quota does not allow the Service ${vip.metadata.name}`;
  reporter.warn(`${serviceOf(vip)}: has no virtual IP, so its address changes with each update: ${cause}`);
}

export function trafficSteps(api: Session, cutover: Cutover, { project, force, removed, guarded, signal }: TrafficOptions) {
  const write = async (object: KubeObject) => apply(api, await guarded(object), { force });
  let waiting = cutover.whenHealthy;

  /** The cluster cannot restore ports and routes. So if this command dies, it must keep the healthy version that they fit. */
  async function keepVersions(isKept: (service: string) => boolean): Promise<void> {
    for (const workload of await labelled(api, project, workloadKinds)) {
      if (!isKept(serviceOf(workload.object) ?? '') || !workload.object.metadata.annotations?.[fallbackAnnotation]) continue;
      await guarded(workload.object);
      await patchUnowned(api, workload, { metadata: { annotations: { [fallbackAnnotation]: null } } });
    }
    await removeStandbys(api, project, isKept);
  }

  return {
    async begin(): Promise<void> {
      for (const object of cutover.first.filter((one) => !isVip(one))) await write(object);
      // They get what the others leave of a quota.
      for (const vip of cutover.first.filter(isVip)) if (!(await ifAllowed(write(vip)))) warnOfMissingVip(api, vip);
    },

    async switchTo(healthy: KubeObject): Promise<void> {
      const isOwn = (object: KubeObject) => servicesIn(healthy).includes(serviceOf(object) ?? '');
      if (!waiting.some(isOwn)) return;

      await keepVersions((service) => servicesIn(healthy).includes(service));
      for (const object of waiting.filter(isOwn)) await write(object);
      waiting = waiting.filter((object) => !isOwn(object));
    },

    async finish(): Promise<void> {
      const rest = [...waiting, ...cutover.last];
      if (rest.length + removed.length === 0) return;

      await despiteOutage(
        api,
        async () => {
          await keepVersions(() => true);
          for (const object of rest) await write(object);
          await removeAll(api, removed);
        },
        signal,
      );
    },
  };
}
