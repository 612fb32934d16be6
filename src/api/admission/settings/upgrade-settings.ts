/**
 * Admission: during an upgrade, the cluster settings must also suit the previous version. A node whose new version fails returns to
 * it without a check, and may then ignore a whole section.
 */

import type { ClusterSettings } from '../../../machinery/kinds/types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { invalid, omitted } from '../../../machinery/values/status.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

const specOf = (object: AdmissionRequest['object']): object => (object as ClusterSettings | undefined)?.spec ?? {};

/** Rejects with StatusError 422. */
export const upgradeSettings = (refusalOf: (spec: object) => Promise<string | undefined>): AdmissionPlugin => ({
  name: 'UpgradeSettings',
  handles: (request) => isAbout(request, 'kontiki.io', 'clustersettings', ['CREATE', 'UPDATE']),
  async validate({ object, oldObject, target }) {
    if (sameJson(specOf(object), specOf(oldObject))) return;
    const refusal = await refusalOf(specOf(object));
    // Settings that it refuses already must stay editable.
    if (refusal === undefined || (await refusalOf(specOf(oldObject))) !== undefined) return;

    const detail = `set this after the upgrade, since a node may still return to the previous version, which reports: ${refusal}`;
    throw invalid('kontiki.io', 'ClusterSettings', target.name, [{ type: 'Invalid', field: 'spec', value: omitted, detail }]);
  },
});
