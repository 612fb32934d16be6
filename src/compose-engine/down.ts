/** `kontiki compose down`. */

import type { Converted } from '../compose/convert.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { counted } from '../machinery/values/words.ts';
import { type DownRequest, ofServices, removedByDown } from './planning/removal-plan.ts';
import { mayWriteSecrets } from './project/allowance.ts';
import type { Deployed } from './project/containers.ts';
import { isVolume, keysOf, madeBefore, ofAllProjects, oneOffPods, removeAll, removeVolumes } from './project/project-objects.ts';
import { recordsOf, removeRecords } from './releases/records.ts';
import type { Session } from './session.ts';

interface DownOptions extends Pick<DownRequest, 'isNamed' | 'volumes'> {
  convert(deployed: KubeObject[]): Converted;
}

export async function down(
  api: Session,
  { project, files: offline, services }: Deployed,
  { convert, isNamed, volumes }: DownOptions,
) {
  const files = offline && convert(await ofAllProjects(api));
  const all = await madeBefore(api, project);
  const made = services.length > 0 ? ofServices(all, services) : all;
  const removed = removedByDown(made, { files, isNamed, volumes });
  const others = removed.filter((one) => !isVolume(one));
  if (services.length === 0) others.push(...(await oneOffPods(api, project)));

  // The records have passwords. A release in progress stops when its record is gone.
  if (all.every((one) => isVolume(one) || removed.includes(one))) await forgetReleases(api, project);
  await api.reporter.during(`removing ${project}`, removeAll(api, others));
  await removeVolumes(api, removed.filter(isVolume));

  api.reporter.info(`removed ${counted(removed.length, 'object')} of ${project} in namespace ${api.namespace}`);
  if (removed.some(isVolume))
    api.reporter.info(
      'by default, the data of local and mirrored volumes stays in the trash for 7 days: kontiki volume list --deleted',
    );
  if (volumes && services.length > 0) api.reporter.info('named volumes are removed only with the whole project');
  const kept = made.filter((one) => !removed.includes(one));
  const foreign = kept.filter((one) => !isVolume(one));
  if (foreign.length > 0) api.reporter.info(`kept ${keysOf(foreign)}, deployed from another directory`);
  const names = kept.filter(isVolume).map(({ object }) => object.metadata.name);
  if (names.length === 0) return;
  const fix = volumes
    ? ', which these files and profiles do not use; to remove one: kubectl delete pvc NAME'
    : '; to remove them and their data: --volumes';
  api.reporter.info(`kept the volumes ${names.join(', ')}${fix}`);
}

async function forgetReleases(api: Session, project: string): Promise<void> {
  const records = await recordsOf(api, project);
  if (records.length === 0) return;

  if (await mayWriteSecrets(api)) await removeRecords(api, records);
  else api.reporter.warn("the records of the project's releases stay: your role may not write Secrets");
}
