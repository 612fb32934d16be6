/**
 * Cluster-wide settings. The ClusterSettings object and a node's configuration file share keys and schema, so users can copy
 * between them. Pure. To add a section: put its keys in the schema and its name in `clusterSections`;
 * src/daemon/apply-settings.ts applies its changes.
 */
import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import type { ClusterSettings } from '../kinds/types.ts';
import { AddressPool, isPoolRange } from '../network/address-pool.ts';
import { type HeartbeatConfig, heartbeatProblems, type ReceiverConfig, receiverProblems } from './alert-receivers.ts';
import { parseWindow } from './reboot-window.ts';
import { type RepositoryConfig, repositoryProblems } from './repositories.ts';
import { checkSchema, type JsonSchema, type Problem } from './schema-check.ts';

export type ClusterSection = keyof NonNullable<ClusterSettings['spec']>;
export const clusterSections: readonly ClusterSection[] = [
  'admission',
  'alerts',
  'api',
  'backup',
  'builtIns',
  'encryption',
  'fencing',
  'history',
  'ingress',
  'loadBalancer',
  'manifests',
  'openId',
  'reboots',
  'scheduler',
  'state',
  'volumes',
];

/** The name of the singleton object. */
export const settingsName = 'cluster';

/** An annotation of that object: the mark of the files' section `backup` that was taken over (see backupFingerprint in src/cluster/settings/plan.ts). */
export const backupOfFiles = 'kontiki.io/backup-of-files';

/** The previous release refuses these even when empty, which would block a rollback. */
export const newSections: readonly ClusterSection[] = ['reboots'];

/** An annotation of that object: the new sections that were removed, separated by commas. Others stay in the spec, empty. */
export const removedSections = 'kontiki.io/removed-sections';

export const emptySections = (names: readonly string[]): object => Object.fromEntries(names.map((name) => [name, {}]));

/** The spec, with an empty section for each removed one. */
export function sectionsOf(settings: ClusterSettings | undefined): NonNullable<ClusterSettings['spec']> {
  const removed = settings?.metadata.annotations?.[removedSections]?.split(',') ?? [];
  return { ...emptySections(clusterSections.filter((name) => removed.includes(name))), ...settings?.spec };
}

const { properties } = schema as unknown as { properties: Record<ClusterSection, JsonSchema> };

/** The VIP is the only cluster-wide API setting. */
const { sharedAddress } = properties.api.properties as { sharedAddress: JsonSchema };
const sections = {
  ...properties,
  api: { ...properties.api, description: 'Access to the Kubernetes API server.', properties: { sharedAddress } },
};

export const settingsSchema: JsonSchema & { properties: Record<string, JsonSchema> } = {
  type: 'object',
  additionalProperties: false,
  properties: Object.fromEntries(clusterSections.map((name) => [name, sections[name]])),
};

/** The fields that the rules below read from schema-valid sections. */
export interface RuledSettings {
  alerts: { receivers: readonly ReceiverConfig[]; heartbeat: HeartbeatConfig };
  api: { sharedAddress?: string };
  backup: { s3: { accessKeyId?: string; secretAccessKey?: string } };
  loadBalancer: { addresses: readonly string[] };
  manifests: { repositories: readonly RepositoryConfig[] };
  openId: { issuerUrl?: string; clientId?: string };
  reboots: { window?: string };
  scheduler: { defaultSpread: readonly { topologyKey?: string }[] };
}

/** The sections with defaults applied, and their validation errors. */
export function checkSettings(spec: unknown): { value: unknown; problems: Problem[] } {
  const { value, problems } = checkSchema(spec, settingsSchema);
  return { value, problems: problems.length > 0 ? problems : ruleProblems(value as RuledSettings) };
}

/** Cross-key rules, and those that a schema cannot express. */
export function ruleProblems({
  alerts,
  api,
  backup,
  loadBalancer,
  manifests,
  openId,
  reboots,
  scheduler,
}: RuledSettings): Problem[] {
  const problems = [
    ...receiverProblems(alerts.receivers),
    ...heartbeatProblems(alerts.heartbeat),
    ...accountProblems(backup.s3),
    ...repositoryProblems(manifests.repositories),
  ];
  if (openId.issuerUrl && !openId.clientId)
    problems.push({ path: 'openId.clientId', text: 'is required when openId.issuerUrl is set' });
  if (reboots.window !== undefined && !parseWindow(reboots.window)) {
    const text = `must be days, times and a time zone, such as "Sat,Sun 03:00-05:00 Europe/Berlin"; got "${reboots.window}"`;
    problems.push({ path: 'reboots.window', text });
  }
  for (const [index, { topologyKey }] of scheduler.defaultSpread.entries()) {
    if (topologyKey === undefined) problems.push({ path: `scheduler.defaultSpread[${index}].topologyKey`, text: 'is required' });
  }
  for (const [index, range] of loadBalancer.addresses.entries()) {
    const text = `must be an IP address range such as 192.168.1.240-192.168.1.250; got "${range}"`;
    if (!isPoolRange(range)) problems.push({ path: `loadBalancer.addresses[${index}]`, text });
  }
  if (api.sharedAddress && new AddressPool(loadBalancer.addresses).has(api.sharedAddress)) {
    const text = `must be outside loadBalancer.addresses, or a Service could be assigned it; got ${api.sharedAddress}`;
    problems.push({ path: 'api.sharedAddress', text });
  }
  return problems;
}

function accountProblems({ accessKeyId, secretAccessKey }: RuledSettings['backup']['s3']): Problem[] {
  if ((accessKeyId === undefined) === (secretAccessKey === undefined)) return [];
  const [missing, given] = accessKeyId === undefined ? ['accessKeyId', 'secretAccessKey'] : ['secretAccessKey', 'accessKeyId'];
  return [{ path: `backup.s3.${missing}`, text: `is required when ${given} is set` }];
}
