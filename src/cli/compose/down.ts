/** `kontiki compose down`. */

import { counted } from '../../machinery/values/words.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { mayWriteSecrets } from './allowance.ts';
import { converted, deployedProject, type Request } from './compose-files.ts';
import { forgetNetwork, recordNetwork } from './network-record.ts';
import { isVolume, keysOf, madeBefore, ofAllProjects, oneOffPods, removeAll, removeVolumes } from './project-objects.ts';
import { recordsOf, removeRecords } from './releases/records.ts';
import { ofServices, removedByDown } from './removal-plan.ts';

export async function down(request: Request, { volumes = false, ...options }: AccessOptions & { volumes?: boolean }) {
  const { project, files: offline, services } = deployedProject(request);
  await withApi(options, async (api) => {
    const deployed = await ofAllProjects(api);
    const files = offline && converted(request, { isLenient: true, deployed });
    const all = await madeBefore(api, project);
    const made = services.length > 0 ? ofServices(all, services) : all;
    const removed = removedByDown(made, { files, isNamed: request.projectName !== undefined, volumes });
    const others = removed.filter((one) => !isVolume(one));
    if (services.length === 0) others.push(...(await oneOffPods(api, project)));

    if (volumes && removed.length === all.length) await forgetNetwork(api, project);
    else await recordNetwork(api, project, deployed);
    // The records have passwords. A release in progress stops when its record is gone.
    if (all.every((one) => isVolume(one) || removed.includes(one))) await forgetReleases(api, project);
    await withProgress(`removing ${project}`, removeAll(api, others));
    await removeVolumes(api, removed.filter(isVolume));

    stdout.write(`removed ${counted(removed.length, 'object')} of ${project} in namespace ${api.namespace}\n`);
    if (volumes && services.length > 0) stdout.write('named volumes are removed only with the whole project\n');
    const kept = made.filter((one) => !removed.includes(one));
    const foreign = kept.filter((one) => !isVolume(one));
    if (foreign.length > 0) stdout.write(`kept ${keysOf(foreign)}, deployed from another directory\n`);
    const names = kept.filter(isVolume).map(({ object }) => object.metadata.name);
    if (names.length === 0) return;
    const fix = volumes
      ? ', which these files and profiles do not use; to remove one: kubectl delete pvc NAME'
      : '; to remove them and their data: --volumes';
    stdout.write(`kept the volumes ${names.join(', ')}${fix}\n`);
  });
}

async function forgetReleases(api: Api, project: string): Promise<void> {
  const records = await recordsOf(api, project);
  if (records.length === 0) return;

  if (await mayWriteSecrets(api)) await removeRecords(api, records);
  else stderr.write("the records of the project's releases stay: your role may not write Secrets\n");
}
