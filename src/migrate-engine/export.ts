/** Reads the objects and volumes of another cluster. */
import type { Api } from '../machinery/commands/api.ts';
import { usageError } from '../machinery/commands/errors.ts';
import { storageVersionOf } from '../machinery/custom/definition.ts';
import { customResourceDefinitions } from '../machinery/resources/resources.ts';
import { type Archive, type Entry, saveArchive, typeOf } from './archive.ts';
import { discover, type Reader } from './discovery.ts';
import { partFileOf, removeSupersededParts } from './parts.ts';
import type { Progress } from './progress.ts';
import { copyVolume } from './source/copy.ts';
import { isReader } from './source/reader-pod.ts';
import type { VolumeAccess } from './source/volume-access.ts';
import { isBlock, type SourceVolume } from './source-volumes.ts';

type Objects = Pick<Archive, 'entries' | 'unreadApis'>;

export interface CopyContext {
  dir: string;
  archive: Archive;
  volumes: VolumeAccess;
  /** Undefined unless pods are allowed. */
  api?: Api;
}

export async function readObjects(api: Reader): Promise<Objects> {
  const { resources, aggregated, isKontiki } = await discover(api);
  if (isKontiki) throw usageError('the source is a Kontiki cluster: name the other one with --kubeconfig, or use kontiki backup');

  // In any other version, the import would need a conversion webhook that does not run yet.
  const { items: definitions } = await api.client.list(customResourceDefinitions);
  const storageVersions = new Map(definitions.map((one) => [one.metadata.name, storageVersionOf(one)?.name]));

  const entries: Entry[] = [];
  for (const [type, versions] of Map.groupBy(resources, typeOf)) {
    if (type === 'events' || type === 'events.events.k8s.io') continue;
    const resource = versions.find(({ version }) => version === storageVersions.get(type)) ?? versions[0]!;
    for (const object of (await api.client.list(resource)).items) entries.push({ resource, object });
  }
  // The pod of a killed export may not have ended yet.
  return { entries: entries.filter(({ object }) => !isReader(object)), unreadApis: aggregated };
}

/** Returns the size of its data. */
export async function saveVolume(source: SourceVolume, context: CopyContext, progress: Progress): Promise<number> {
  const { dir, archive, volumes, api } = context;
  const { name } = source.volume.metadata;
  const copy = await copyVolume({
    open: () => volumes.open(source, api, progress),
    isDevice: isBlock(source.volume),
    fileOf: (part) => partFileOf(context, name, part),
    recipient: archive.recipient,
    progress,
  });

  archive.copies[name] = { ...copy, exportId: archive.id };
  await saveArchive(dir, archive);
  await removeSupersededParts(context, name);
  return copy.bytes;
}
