/** Plans the size and class of each imported volume, and finds PVCs that would lack their data. Pure. */

import { usageError } from '../machinery/commands/errors.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../machinery/kinds/kind-types.ts';
import { formatBytes, isQuantity, quantityValue } from '../machinery/values/quantity.ts';
import { provisionedBy } from '../machinery/volumes/binding.ts';
import { fsGroupPolicy } from '../machinery/volumes/local.ts';
import { addOnOfDriver, addOns } from './add-ons.ts';
import type { Archive, VolumeCopy } from './archive.ts';
import { claimUsers } from './claim-users.ts';
import { namedValues } from './option-values.ts';
import { creationsOf, type Plan, type PlanOptions, type Target } from './plan-types.ts';
import { ignoredFsGroup, isBlock, isLocalPathVolume, type SourceVolume } from './source-volumes.ts';
import type { StorageMapping } from './storage-mapping.ts';

export const bytesPerInode = 16 << 10;
const mebibyte = 1 << 20;
const blockBytes = 4 << 10;
const journalBytes = 32 * mebibyte;
/** For the file system's tables and journal. */
const overhead = 1.15;
/** For the application's next writes. */
const headroom = 1.3;

export const claimKeyOf = ({ spec }: PersistentVolume): string => `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`;

const roundedUp = (bytes: number): number => Math.ceil(bytes / mebibyte) * mebibyte;

export function smallestSize({ volume }: SourceVolume, { bytes, files }: VolumeCopy): number {
  if (isBlock(volume)) return roundedUp(bytes);
  return roundedUp(Math.max(bytes + files * blockBytes, files * bytesPerInode) * overhead + journalBytes);
}

/** local-path enforces no size, so the data may exceed the capacity. */
function usualSize(source: SourceVolume, copy: VolumeCopy): number {
  const capacity = quantityValue(source.volume.spec?.capacity?.storage ?? '0');
  return roundedUp(Math.max(capacity, smallestSize(source, copy) * (isBlock(source.volume) ? 1 : headroom)));
}

/** A device's parts that repeat are its unused space. */
function distinctBytes({ bytes, parts }: VolumeCopy): number {
  if (!parts) return bytes;
  return [...new Map(parts.map((part) => [part.sha256, part.bytes])).values()].reduce((sum, one) => sum + one, 0);
}

/** Adds the volumes to the plan, and adjusts their PVCs. */
export function planVolumes(plan: Plan, archive: Archive, target: Target, storage: StorageMapping, options: PlanOptions): void {
  const claims = new Map(creationsOf(plan).map(({ title, object }) => [title, object as PersistentVolumeClaim]));
  const sizes = chosenSizes(storage.moving, options);
  const nodes = chosenNodes(storage.moving, target, options);

  for (const source of storage.moving) {
    const { volume, claim: object, key } = source;
    const claim = claims.get(object);
    const copy = archive.copies[volume.metadata.name];
    if (!claim) continue;
    if (!copy) {
      plan.problems.push({ object, message: missingData(volume) });
      continue;
    }

    const bytes = sizes.get(key) ?? usualSize(source, copy);
    const smallest = smallestSize(source, copy);
    if (bytes < smallest)
      plan.problems.push({ object, message: `its data needs at least --size ${key}=${formatBytes(smallest)}` });
    // The request exceeds the capacity also while an expansion is pending.
    const requests = claim.spec!.resources!.requests!;
    if (quantityValue(requests.storage!) > bytes) requests.storage = formatBytes(bytes);
    if (!isBlock(volume) && ignoredFsGroup(volume, archive.entries)) claim.metadata.annotations![fsGroupPolicy] = 'None';

    for (const message of volumeWarnings(volume, copy.exportId === archive.id)) plan.warnings.push({ object, message });
    const chosenNode = nodes.get(key) ?? nodes.get(source.node);
    const storageClass = storage.ofVolume(source);
    plan.volumes.push({ source, copy, storageClass, bytes, usedBytes: distinctBytes(copy), chosenNode, node: '' });
  }
  warnOfOmittedClaims(plan, archive, storage.moving);
}

function missingData(volume: PersistentVolume): string {
  const flags = isLocalPathVolume(volume) ? '--data-only' : '--data-only --with-pods';
  const addOn = addOnOfDriver(addOns, volume.spec?.csi?.driver);
  const alternative = addOn ? `. To keep it in ${addOn.name}, export without pods and add --keep-add-on ${addOn.name}` : '';
  return `the export lacks its data: repeat the export with ${flags}${alternative}`;
}

function volumeWarnings({ metadata, spec }: PersistentVolume, isCurrent: boolean): string[] {
  const warnings: string[] = [];
  if (!isCurrent) warnings.push('its data may be outdated: the last export with --data-only did not copy it');

  const shared = spec?.accessModes?.find((mode) => mode.endsWith('Many'));
  if (shared) warnings.push(`it is ${shared}: here, all its pods share one node`);
  if (!metadata.annotations?.[provisionedBy])
    warnings.push(
      `a new volume replaces PersistentVolume ${metadata.name}: remove that, and any volumeName, from your manifests`,
    );
  return warnings;
}

/** A StatefulSet or an operator would create the PVC again. */
function warnOfOmittedClaims(plan: Plan, { entries }: Archive, volumes: readonly SourceVolume[]): void {
  const omitted = new Map(plan.omitted.map(({ object, reason }) => [object, reason]));
  const users = claimUsers(entries).filter(({ title }) => omitted.get(title) !== 'excluded');

  for (const { claim: object, key, volume } of volumes) {
    const hasNamespace = omitted.get(`namespaces/${volume.spec?.claimRef?.namespace}`) !== 'excluded';
    const user = omitted.has(object) && hasNamespace && users.find(({ claims }) => claims.includes(key));
    if (user) plan.warnings.push({ object, message: `its data is not imported, so ${user.title} may start without it` });
  }
}

function chosenSizes(volumes: readonly SourceVolume[], options: PlanOptions): Map<string, number> {
  const keys = volumes.map(({ key }) => key);
  const sizes = new Map<string, number>();
  for (const [key, size] of namedValues('--size', options.size, keys)) {
    if (!isQuantity(size) || quantityValue(size) <= 0) throw usageError(`--size ${key}=${size}: expected a size such as 10Gi`);
    sizes.set(key, roundedUp(quantityValue(size)));
  }
  return sizes;
}

function chosenNodes(volumes: readonly SourceVolume[], { nodes }: Target, options: PlanOptions): Map<string, string> {
  const names = volumes.flatMap(({ node, key }) => [node, key]);
  const chosen = namedValues('--node', options.node, names);
  for (const name of chosen.values()) {
    if (!nodes.some(({ metadata }) => metadata.name === name))
      throw usageError(`--node: ${name} not found: choose one from kubectl get nodes`);
  }
  return chosen;
}
