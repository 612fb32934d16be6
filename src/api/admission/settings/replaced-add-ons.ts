/** Admission: warns about configuration for an add-on that a built-in replaces. */
import { helmChartConfigs } from '../../../machinery/helm/helm-charts.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { configMaps, nodes, services } from '../../../machinery/resources/resources.ts';
import { addOnNamespace, ignoredConfiguration } from '../../../machinery/settings/replaced-add-ons.ts';
import { isDisabled } from '../../objects/disabled-built-ins.ts';
import { storedObject } from '../../objects/lookups.ts';
import { isAbout, warn } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

const resources = [configMaps, helmChartConfigs, nodes, services];

export const replacedAddOns: AdmissionPlugin = {
  name: 'ReplacedAddOns',
  handles: (request) => resources.some(({ group, resource }) => isAbout(request, group, resource, ['CREATE', 'UPDATE'])),
  validate(request, { store }) {
    const ignored = ignoredConfiguration(request.target.resolved.kind.kind, request.object as KubeObject);
    if (!ignored) return;

    const { builtIn, reader, message } = ignored;
    if (builtIn && isDisabled(store, builtIn)) return;
    if (reader && storedObject(store, `${reader.resource.group}/${reader.resource.resource}`, `${addOnNamespace}/${reader.name}`))
      return;
    warn(request, message);
  },
};
