/** Decides which volumes of the source get a new one, and which built-in class serves them. Pure. */

import { usageError } from '../machinery/commands/errors.ts';
import type { StorageClass } from '../machinery/kinds/kind-types.ts';
import { storageClasses } from '../machinery/resources/resources.ts';
import { localClassName, localProvisioner } from '../machinery/volumes/local.ts';
import { mirroredClassName, replicasParameter } from '../machinery/volumes/mirrored.ts';
import { type AddOn, addOnOfDriver } from './add-ons.ts';
import { type Archive, objectsOf } from './archive.ts';
import { namedValues } from './option-values.ts';
import type { PlanOptions, ServingClass, Target } from './plan-types.ts';
import { anyNode, isLocalPathProvisioner, isLocalPathVolume, type SourceVolume, sourceVolumes } from './source-volumes.ts';

const local: ServingClass = { metadata: { name: localClassName } };
const mirrored: ServingClass = { metadata: { name: mirroredClassName }, parameters: { [replicasParameter]: '2' } };

const classNameOf = ({ volume }: SourceVolume): string => volume.spec?.storageClassName ?? '';

export class StorageMapping {
  /** Their data must come from the export. All other volumes keep their storage. */
  readonly moving: readonly SourceVolume[];
  readonly #all: readonly SourceVolume[];
  readonly #replaced: readonly AddOn[];
  readonly #chosen = new Map<string, ServingClass>();

  constructor({ entries, copies, wanted = [] }: Archive, target: Target, replaced: readonly AddOn[], options: PlanOptions) {
    this.#all = sourceVolumes(entries);
    this.#replaced = replaced;
    this.moving = this.#all.filter(({ volume }) => {
      const { name } = volume.metadata;
      const isCopied = Object.hasOwn(copies, name) || wanted.includes(name);
      return isCopied || isLocalPathVolume(volume) || addOnOfDriver(replaced, volume.spec?.csi?.driver);
    });

    const names = [...objectsOf(entries, storageClasses).map(({ metadata }) => metadata.name), ...this.#all.map(classNameOf)];
    const available = [...target.classes.filter(({ provisioner }) => provisioner === localProvisioner), local, mirrored];
    for (const [from, to] of namedValues('--class', options.class, names.filter(Boolean))) {
      const found = available.find(({ metadata }) => metadata.name === to);
      if (!found) throw usageError(`--class ${from}=${to}: choose local, mirrored, or another class of ${localProvisioner}`);
      this.#chosen.set(from, found);
    }
  }

  /** A volume that outlived the failure of a node still does. */
  ofVolume(source: SourceVolume): ServingClass {
    const { csi, nfs, iscsi } = source.volume.spec ?? {};
    const isReplicated = addOnOfDriver(this.#replaced, csi?.driver) || ((csi || nfs || iscsi) && source.node === anyNode);
    return this.#chosen.get(classNameOf(source)) ?? (isReplicated ? mirrored : local);
  }

  /** Undefined for a class that keeps its provisioner. */
  ofClass({ metadata: { name }, provisioner }: StorageClass): ServingClass | undefined {
    if (this.#chosen.has(name)) return this.#chosen.get(name);
    if (isLocalPathProvisioner(provisioner)) return local;
    if (addOnOfDriver(this.#replaced, provisioner)) return mirrored;

    const volumes = this.#all.filter((volume) => classNameOf(volume) === name);
    const isVacated = volumes.length > 0 && volumes.every((volume) => this.moving.includes(volume));
    return isVacated && provisioner !== 'kubernetes.io/no-provisioner' ? this.ofVolume(volumes[0]!) : undefined;
  }
}
