/** Finds the resources that a cluster stores. */

import type { Api } from '../machinery/commands/api.ts';
import { apiServices, clusterSettings } from '../machinery/resources/resources.ts';
import type { Entry } from './archive.ts';

/** The part of the API that cannot change a cluster. */
export interface Reader {
  client: Pick<Api['client'], 'list'>;
  request<T>(method: 'GET', path: string): Promise<T>;
}

export interface Discovered {
  /** In every version, the preferred one first. */
  resources: Entry['resource'][];
  aggregated: string[];
  isKontiki: boolean;
}

interface GroupList {
  groups: { name: string; versions: { version: string }[] }[];
}

interface ResourceList {
  resources: { name: string; kind: string; namespaced: boolean; verbs: string[] }[];
}

export async function discover(api: Reader): Promise<Discovered> {
  const { items } = await api.client.list(apiServices);
  const aggregated = items.filter(({ spec }) => spec?.service).map(({ metadata }) => metadata.name);
  const { groups } = await api.request<GroupList>('GET', '/apis');

  const resources = await resourcesIn(api, '', 'v1');
  for (const { name, versions } of groups) {
    for (const { version } of versions) {
      if (!aggregated.includes(`${version}.${name}`)) resources.push(...(await resourcesIn(api, name, version)));
    }
  }
  return { resources, aggregated, isKontiki: groups.some(({ name }) => name === clusterSettings.group) };
}

async function resourcesIn(api: Reader, group: string, version: string): Promise<Entry['resource'][]> {
  const { resources } = await api.request<ResourceList>('GET', group ? `/apis/${group}/${version}` : `/api/${version}`);
  const names = new Set(resources.map(({ name }) => name));
  return resources
    .filter(({ verbs }) => verbs.includes('list') && verbs.includes('create'))
    .map(({ name, kind, namespaced }) => ({
      group,
      version,
      resource: name,
      kind,
      namespaced,
      hasStatus: names.has(`${name}/status`),
    }));
}
