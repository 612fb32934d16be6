/**
 * The OpenAPI v3 documents: an index, and a document for each group and version, generated from the kinds' declarations and schemas.
 * kubectl uses them for `explain` and to compute the patches of apply and diff.
 */
import { createHash } from 'node:crypto';
import { kubernetesVersion } from '../../lib/version.ts';
import { groupOf, type KindDefinition, type KindVersion } from '../../machinery/resources/kind.ts';
import { schema, schemasDigest } from '../../machinery/schemas/schemas.ts';
import { kindPaths } from './paths.ts';
import { Components, descriptionsDigest, type GroupVersionKind } from './schemas.ts';

/** Includes Kontiki's version. Clients cache documents for a year, so a release that changes them must change the version. */
export const documentInfo = { title: 'Kubernetes', version: kubernetesVersion };

/** The kinds, by `v1` for the core group, otherwise `apps/v1`. */
function groupVersions(kinds: KindDefinition[]): Map<string, KindDefinition[]> {
  const found = new Map<string, KindDefinition[]>();
  for (const kind of kinds) {
    for (const version of kind.versions) {
      if (version.served === false) continue;
      const groupVersion = pathOf(kind, version);
      found.set(groupVersion, [...(found.get(groupVersion) ?? []), kind]);
    }
  }
  return found;
}

/** Changes whenever the document would, because of types or declarations. */
function documentHash(groupVersion: string, kinds: KindDefinition[], types: Buffer): string {
  const declared = kinds.map(({ group, kind, plural, namespaced, versions, verbs, hasStatus, scale, ...more }) => [
    [group, kind, plural, namespaced],
    versions.map((version) => [version.group, version.name, version.schema, version.openApiDigest ?? version.openApi]),
    [verbs, hasStatus, more.subresources, more.statusSubresources, scale !== undefined],
  ]);
  const hash = createHash('sha256')
    .update(types)
    .update(JSON.stringify([kubernetesVersion, groupVersion, declared]));
  return hash.digest('hex').slice(0, 64).toUpperCase();
}

export interface OpenApiIndex {
  paths: Record<string, { serverRelativeURL: string }>;
}

export function openApiV3Index(kinds: KindDefinition[]): OpenApiIndex {
  const types = Buffer.concat([schemasDigest(), descriptionsDigest()]);
  const paths: OpenApiIndex['paths'] = {};
  for (const [groupVersion, members] of groupVersions(kinds)) {
    const path = groupVersion.includes('/') ? `apis/${groupVersion}` : `api/${groupVersion}`;
    paths[path] = { serverRelativeURL: `/openapi/v3/${path}?hash=${documentHash(groupVersion, members, types)}` };
  }
  return { paths };
}

/** The kinds for each schema, including lists and the options that every group accepts. */
function kindsOfSchemas(groupVersion: string, kinds: KindDefinition[]): Map<string, GroupVersionKind[]> {
  const [group, version] = groupVersion.includes('/') ? (groupVersion.split('/') as [string, string]) : ['', groupVersion];
  const found = new Map<string, GroupVersionKind[]>([
    ['meta.v1.Status', [{ group: '', kind: 'Status', version: 'v1' }]],
    ['meta.v1.DeleteOptions', [{ group, kind: 'DeleteOptions', version }]],
    ['autoscaling.v1.Scale', [{ group: 'autoscaling', kind: 'Scale', version: 'v1' }]],
    ['core.v1.Binding', [{ group: '', kind: 'Binding', version: 'v1' }]],
    ['policy.v1.Eviction', [{ group: 'policy', kind: 'Eviction', version: 'v1' }]],
    ['authentication.v1.TokenRequest', [{ group: 'authentication.k8s.io', kind: 'TokenRequest', version: 'v1' }]],
  ]);
  for (const kind of kinds) {
    for (const kindVersion of kind.versions) {
      const full = schema(kindVersion.schema)?.name;
      if (full === undefined) continue;
      const known = { group: groupOf(kind, kindVersion), version: kindVersion.name };
      found.set(full, [...(found.get(full) ?? []), { ...known, kind: kind.kind }]);
      found.set(`${full}List`, [...(found.get(`${full}List`) ?? []), { ...known, kind: `${kind.kind}List` }]);
    }
  }
  return found;
}

/** `stable.example.com`, `v1`, `CronTab` → `com.example.stable.v1.CronTab`. */
function customComponentName({ group, version, kind }: GroupVersionKind): string {
  return [...group.split('.').reverse(), version, kind].join('.');
}

/** `apps/v1` → `AppsV1`, `v1` → `CoreV1`. */
function idPrefix(groupVersion: string): string {
  const [group, version] = groupVersion.includes('/') ? (groupVersion.split('/') as [string, string]) : ['core', groupVersion];
  const name = group.split('.')[0]!;
  return [name, version].map((part) => part[0]!.toUpperCase() + part.slice(1)).join('');
}

/**
 * The body of `/openapi/v3/api/v1` or `/openapi/v3/apis/GROUP/VERSION`; `groupVersion` is `v1` or `apps/v1`. The core group's has about
 * half a megabyte of text, so cache the bytes, not the object. An unknown group and version gives a document without paths.
 */
export function openApiV3Document(groupVersion: string, kinds: KindDefinition[]): object {
  const members = groupVersions(kinds).get(groupVersion) ?? [];
  const components = new Components(kindsOfSchemas(groupVersion, members));
  const paths: Record<string, unknown> = {};
  for (const kind of members) {
    const version = kind.versions.find((candidate) => groupVersion === pathOf(kind, candidate))!;
    const gvk = { group: groupOf(kind, version), kind: kind.kind, version: version.name };
    const { openApi } = version;
    if (openApi) components.define(version.schema, customComponentName(gvk), openApi, gvk);
    Object.assign(paths, kindPaths({ components, gvk, prefix: idPrefix(groupVersion), kind, version }));
  }
  return {
    openapi: '3.0.0',
    info: documentInfo,
    paths,
    components: { schemas: components.schemas },
  };
}

function pathOf(kind: KindDefinition, version: KindVersion): string {
  const group = groupOf(kind, version);
  return group === '' ? version.name : `${group}/${version.name}`;
}
