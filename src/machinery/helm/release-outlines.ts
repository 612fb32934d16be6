/** Reduces the objects of a release to what identifies them, and to the data that they use. A manifest is too large to keep. Pure. */
import { isObject } from '../../lib/collections/json.ts';
import { isQuickYaml } from '../bodies/yaml-aside.ts';
import { ManifestLimitError } from '../errors.ts';
import type { KubeObject } from '../kinds/types.ts';
import type { Parser } from '../manifests/pacer.ts';
import { isSmallRelease, manifestObjects, unpackRelease } from './helm-releases.ts';

export const resourcePolicy = 'helm.sh/resource-policy';

/** Of the objects, and of the PVCs and PVs that they name. With more, the release counts as unknown. */
const namesMax = 50_000;

/** Has the name and resource policy of the object. That of a StatefulSet also has its PVC templates' names and retention policy. */
export interface Outline extends KubeObject {
  /** From any depth, since custom resources have pod templates too. */
  uses: { claimName: string[]; volumeName: string[] };
}

/** Without `objects`, the record is damaged. */
export type Outlines = { objects?: Outline[] } | { limit: string };

/** Throws ManifestLimitError. `title` names the release. */
export function outlinesIn(outlines: Outlines, title: string): Outline[] | undefined {
  if ('limit' in outlines) throw new ManifestLimitError({ file: title }, outlines.limit);
  return outlines.objects;
}

export const manifestOutliner: Parser<{ text: string }, Outlines> = {
  name: 'helmManifest',
  isQuick: ({ text }) => isQuickYaml(text),
  parse({ text }) {
    try {
      return { objects: outlined(manifestObjects(text)) };
    } catch (error) {
      if (!(error instanceof ManifestLimitError)) throw error;
      return { limit: error.why };
    }
  },
};

/** The text is that of `packedRelease`. */
export const releaseOutliner: Parser<{ text: string }, Outlines> = {
  name: 'helmRelease',
  isQuick: ({ text }) => isSmallRelease(text),
  parse({ text }) {
    const content = unpackRelease(text);
    return content ? manifestOutliner.parse({ text: content.manifest ?? '' }) : {};
  },
};

const textOf = (value: unknown) => (typeof value === 'string' ? value : undefined);

function outlined(objects: readonly KubeObject[]): Outline[] {
  let names = 0;
  return objects.map((object) => {
    const { apiVersion, kind, metadata, spec } = object as KubeObject & { spec?: Record<string, unknown> };
    const policy = textOf(metadata.annotations?.[resourcePolicy]);
    const templates = Array.isArray(spec?.volumeClaimTemplates) ? spec.volumeClaimTemplates : [];
    const retention = spec?.persistentVolumeClaimRetentionPolicy;
    const uses: Outline['uses'] = { claimName: [], volumeName: [] };
    addUses(object, uses);

    names += 1 + templates.length + uses.claimName.length + uses.volumeName.length;
    if (names > namesMax)
      throw new ManifestLimitError({ file: '' }, `it has more than ${namesMax} objects and volumes; split it`);
    const annotations = policy === undefined ? undefined : { [resourcePolicy]: policy };
    return {
      apiVersion,
      kind,
      metadata: { name: metadata.name, namespace: textOf(metadata.namespace), annotations },
      spec: {
        volumeClaimTemplates: templates.map((one) => ({ metadata: { name: textOf(one?.metadata?.name) } })),
        persistentVolumeClaimRetentionPolicy: { whenDeleted: isObject(retention) ? textOf(retention.whenDeleted) : undefined },
      },
      uses,
    };
  });
}

function addUses(value: unknown, uses: Outline['uses']): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, member] of Object.entries(value)) {
    if ((key === 'claimName' || key === 'volumeName') && typeof member === 'string') uses[key].push(member);
    else addUses(member, uses);
  }
}
