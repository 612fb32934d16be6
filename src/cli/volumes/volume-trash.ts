/** `kontiki volume list --deleted` and `purge`: the trash, and volumes that are left behind. */

import { errorMessage } from '../../lib/errors.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { unless } from '../../machinery/values/status.ts';
import { readableBytes } from '../../machinery/values/words.ts';
import { deletedVolumesCodec, trashedVolumeCodec } from '../../machinery/volumes/codecs.ts';
import { type DeletedVolumes, deletedVolumesPath } from '../../machinery/volumes/deleted-volumes.ts';
import { choiceFix, pendingChoices } from '../../machinery/volumes/restoring.ts';
import { type Api, withApi } from '../client/api-access.ts';
import { forAdministrators } from '../client/cluster-rights.ts';
import { timeText } from '../history/history-text.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, say, textTable, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { type ListedVolume, leftBehind, leftVolumes } from './left-volumes.ts';
import { isInNamespace, type VolumeOptions } from './volume-access.ts';

const deleted = 'Deleted';

/** A file that can be purged. */
export interface PurgeTarget extends Pick<ListedVolume, 'claim' | 'volume' | 'node' | 'size' | 'phase'> {
  handle: string;
}

export async function readTrash(api: Pick<Api, 'request'>): Promise<DeletedVolumes> {
  return deletedVolumesCodec.decode<DeletedVolumes>(await api.request('GET', deletedVolumesPath));
}

/** Empty for a user who may read only the trash of a namespace. */
async function readPendingChoices({ client }: Api): Promise<Map<string, string>> {
  return pendingChoices((await unless('Forbidden', client.list(persistentVolumes)))?.items ?? []);
}

function warnOfPending(files: readonly PurgeTarget[], pending: ReadonlyMap<string, string>): void {
  for (const { handle, volume, node } of files) {
    const claim = pending.get(handle);
    if (claim)
      say(`warning: ${volume} on ${node} may have the newest data of PVC ${claim}. To choose, ${choiceFix(claim)}`, stderr);
  }
}

const rowsOf = ({ items }: DeletedVolumes) =>
  items.map(({ claim = null, bytes, allocatedBytes, expiresAt = null, ...item }) => {
    return { claim, ...item, size: formatBytes(bytes), allocatedBytes, expiresAt, phase: deleted };
  });

export async function listDeleted(options: VolumeOptions): Promise<void> {
  const isJson = wantsJson(options);
  const trash = await withApi(options, readTrash);
  for (const node of trash.unreachable) stderr.write(`the trash of ${node} is not shown: the node is unreachable\n`);
  const rows = rowsOf(trash).filter(isInNamespace(options));
  if (isJson) return print(trashedVolumeCodec.encode(rows));
  const cells = rows.map(({ claim, node, size, allocatedBytes, deletedAt, expiresAt, volume }) => {
    const times = [timeText(deletedAt), expiresAt ? timeText(expiresAt) : '-'];
    return [claim ?? '-', node, size, readableBytes(allocatedBytes), ...times, volume];
  });
  stdout.write(textTable([['PVC', 'NODE', 'SIZE', 'ON DISK', 'DELETED', 'EXPIRES', 'VOLUME'], ...cells]));
  if (rows.length > 0) say('\nTo restore one: kontiki restore pvc/NAME -n NAMESPACE, or kontiki restore namespace/NAME');
  warnOfPending(rows, await withApi(options, readPendingChoices));
}

/** A name selects by VOLUME, or in the trash by PVC. A left-behind volume was never deleted, so only its own name selects it. Pure. */
export function purgeTargets(all: readonly PurgeTarget[], name: string | undefined, namespace: string): PurgeTarget[] {
  const claim = name?.replace(/^pvc\//, '');
  const claims = [claim, `${namespace}/${claim}`];
  return all.filter(
    (one) => one.volume === name || (one.phase === deleted && (name === undefined || claims.includes(one.claim ?? undefined))),
  );
}

export async function purge(name: string | undefined, options: VolumeOptions & { all?: true; yes?: true }): Promise<void> {
  if ((name === undefined) === !options.all)
    throw usageError('pass a deleted PVC or a volume, or --all to empty the whole trash');
  await withApi(options, async (api) => {
    const [trash, left] = await Promise.all([
      readTrash(api),
      name === undefined ? [] : leftVolumes(api).catch(forAdministrators()),
    ]);
    const targets = purgeTargets([...rowsOf(trash), ...left.map((one) => ({ ...one, handle: one.volume }))], name, api.namespace);
    const failures = trash.unreachable.map(
      (node) => `${node} is unreachable and may still have data: run this again when it is back`,
    );
    if (targets.length === 0 && name !== undefined) {
      const lists = `kontiki volume list --deleted shows the trash, and kontiki volume list what is ${leftBehind}`;
      failures.unshift(`there is no deleted PVC ${name} in namespace ${api.namespace}, and no such volume: ${lists}`);
    } else if (targets.length === 0) say('there is nothing to erase');
    else {
      const cells = targets.map(({ claim, node, size, phase, volume }) => [claim ?? '-', node, size, phase, volume]);
      stdout.write(
        `This data will be erased permanently:\n${textTable([['PVC', 'NODE', 'SIZE', 'STATUS', 'VOLUME'], ...cells])}`,
      );
      warnOfPending(targets, await readPendingChoices(api));
      if (!(await confirmed(options.yes, 'Erase it?'))) return say('Nothing was changed.');
    }
    for (const { node, handle, volume } of targets) {
      await api
        .request('POST', `/api/v1/nodes/${node}/proxy/volumes/${encodeURIComponent(handle)}/purge`)
        .catch(forAdministrators())
        .then(
          () => say(`erased ${volume} on ${node}`),
          (error: unknown) => failures.push(`failed to erase ${volume} on ${node}: ${errorMessage(error)}`),
        );
    }
    if (failures.length > 0) throw commandFailed(failures.join('\n'));
  });
}
