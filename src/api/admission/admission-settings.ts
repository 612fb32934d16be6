/** The section `admission` of the cluster settings. Plugins read it from the store, so that it holds on all nodes at once. */

import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import { type ComposePermission, composePermissions } from '../../machinery/pods/compose-permissions.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import type { StoreReader } from '../../store/types.ts';
import { objectOf } from '../objects/stored-objects.ts';
import type { AdmissionRequest } from './types.ts';

interface AdmissionSettings {
  composePermissions: readonly ComposePermission[];
  denyServiceExternalIPs?: boolean;
  sharedHosts: 'warn' | 'refuse';
}

const key = `/registry/kontiki.io/clustersettings/${settingsName}`;

/** Makes the write conditional on the settings: a node that has not applied their last change plans it again. */
export function admissionSettings(request: AdmissionRequest, store: StoreReader): AdmissionSettings {
  const record = store.get(key);
  request.with.conditions.push({ key, modRevision: record?.modRevision ?? 0 });

  const settings = record && (objectOf(record) as ClusterSettings);
  return { composePermissions, sharedHosts: 'warn', ...settings?.spec?.admission };
}
