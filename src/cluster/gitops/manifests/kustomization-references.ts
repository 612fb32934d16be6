/** Lists what may name a file in a kustomization or a plugin's configuration. It knows almost no fields: every string counts. Pure. */
import { isObject } from '../../../lib/collections/json.ts';
import { SetMap } from '../../../lib/collections/set-map.ts';
import { isQuickYaml } from '../../../machinery/bodies/yaml-aside.ts';
import { ManifestLimitError } from '../../../machinery/errors.ts';
import type { Parser } from '../../../machinery/manifests/pacer.ts';
import { parsedDocuments } from '../../../machinery/manifests/reading.ts';
import { Tally } from '../../../machinery/manifests/tally.ts';

export const resourceFields = ['resources', 'bases', 'components'];
/** These hold or name the configurations of built-in plugins, which name further files. */
export const pluginFields = ['generators', 'transformers', 'validators'];
const knownFields = new Set([...resourceFields, ...pluginFields, 'files', 'chartHome']);

/** A file with more different strings is refused. */
const stringsMax = 50_000;
/** Linux opens no longer path. */
const pathLengthMax = 4_096;

export interface Reference {
  /** Empty for a field without a meaning of its own. */
  field: string;
  value: string;
}

type Result = { references: Reference[]; usesHelm: boolean } | { limit: string };

export const referenceParser: Parser<{ text: string; file: string }, Result> = {
  name: 'kustomizationReferences',
  // An escape may hide an anchor of an inline configuration.
  isQuick: ({ text }) => isQuickYaml(text) && !/[&\\]|!!binary/.test(text),
  parse({ text, file }) {
    try {
      return referencesIn(text, file);
    } catch (error) {
      if (!(error instanceof ManifestLimitError)) throw error;
      return { limit: error.why };
    }
  },
};

function referencesIn(text: string, file: string): Result {
  const tally = new Tally();
  const references: Reference[] = [];
  const seen = new SetMap<string>();
  let usesHelm = false;

  const scan = (value: unknown, field: string, isInline: boolean): void => {
    if (Array.isArray(value)) for (const item of value) scan(item, field, isInline);
    else if (isObject(value)) {
      if (value.helmCharts || value.helmChartInflationGenerator || value.kind === 'HelmChartInflationGenerator') {
        usesHelm = true;
        scan('charts', 'chartHome', isInline);
      }
      for (const [key, member] of Object.entries(value))
        if (key !== 'valuesInline') scan(member, knownFields.has(key) ? key : '', isInline);
    } else if (typeof value !== 'string') return;
    else if (value.includes('\n')) {
      // Only a kustomization has inline configurations, so they do not nest.
      if (pluginFields.includes(field) && !isInline) scan(parsedDocuments(value, file, tally), '', true);
    } else if (value.length <= pathLengthMax && !seen.get(field).has(value)) {
      seen.add(field, value);
      if (references.push({ field, value }) > stringsMax)
        throw new ManifestLimitError({ file }, `it has more than ${stringsMax} different strings; split it`);
    }
  };

  // A typo in an overlay must not make its base look unused.
  const words = () => ({ generators: text.split(/[\s,"'[\]]+/).filter((word) => word.startsWith('../')) });
  scan(parsedDocuments(text, file, tally) ?? words(), '', false);
  return { references, usesHelm };
}
