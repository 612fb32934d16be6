/**
 * Computes a node's effective cluster settings: each section from ClusterSettings, or from the node's file if the object lacks
 * it. Pure.
 */

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { NodeConfig } from '../../config/config.ts';
import { keysOf, setValueAt, valueAt } from '../../config/reference.ts';
import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import {
  type ClusterSection,
  checkSettings,
  clusterSections,
  settingsSchema,
} from '../../machinery/settings/cluster-settings.ts';
import type { Problem } from '../../machinery/settings/schema-check.ts';
import type { ClusterPart, SettingsReport, SettingsUpdate } from '../../rpc/messages/settings.ts';

type Spec = ClusterSettings['spec'];

const defaults = checkSettings({}).value as ClusterPart;

export const heldSections = (spec: Spec): ClusterSection[] => clusterSections.filter((name) => spec?.[name] !== undefined);

/** The keys of a section that are per node. */
function onlyInFile(file: ClusterPart, name: ClusterSection): object {
  const shared = settingsSchema.properties[name]?.properties ?? {};
  return Object.fromEntries(Object.entries(file[name]).filter(([key]) => !Object.hasOwn(shared, key)));
}

/** Unknown keys are skipped, and a section with an invalid value falls back to `before`. Only another release can write either. */
export function effectiveSettings(file: ClusterPart, spec: Spec, before = file): { now: ClusterPart; problems: Problem[] } {
  const problems: Problem[] = [];
  const sections = clusterSections.map((name) => {
    if (spec?.[name] === undefined) return [name, file[name]];
    problems.push(...checkSettings({ [name]: spec[name] }).problems);

    const section = name === 'alerts' ? withUsableReceivers(spec[name]) : spec[name];
    const decided = (usableSettings({ [name]: section }) ?? before)[name];
    return [name, { ...onlyInFile(file, name), ...decided }];
  });
  return { now: Object.fromEntries(sections) as ClusterPart, problems };
}

/** Undefined if a value is invalid. */
function usableSettings(spec: object): ClusterPart | undefined {
  const { value, problems } = checkSettings(spec);
  // The checked value lacks the unknown keys.
  return problems.length > 0 && checkSettings(value).problems.length > 0 ? undefined : (value as ClusterPart);
}

/** The other receivers must still get alerts, among them the one about the skipped receiver. */
function withUsableReceivers(alerts: { receivers?: unknown }): object {
  if (!Array.isArray(alerts?.receivers)) return alerts;

  const receivers = alerts.receivers.filter((one) => usableSettings({ alerts: { receivers: [one] } }));
  return receivers.length > 0 ? { ...alerts, receivers } : alerts;
}

/** The keys that the file sets to a non-default value. */
function ownKeys(file: ClusterPart): string[][] {
  const paths = keysOf(settingsSchema).map(({ path }) => path);
  return paths.filter((path) => !isDeepStrictEqual(valueAt(file, path), valueAt(defaults, path)));
}

/** The keys of the file that the cluster's values override. */
export function overriddenKeys(file: ClusterPart, now: ClusterPart): string[] {
  const paths = ownKeys(file).filter((path) => !isDeepStrictEqual(valueAt(file, path), valueAt(now, path)));
  return paths.map((path) => path.join('.'));
}

/** A fingerprint of a file's backup settings, which does not reveal them. '' when it names no target. */
export function backupFingerprint(file: ClusterPart): string {
  if (file.backup.to === undefined) return '';
  const own = ownKeys(file).filter(([section]) => section === 'backup');
  const lines = own.map((path) => `${path.join('.')}=${JSON.stringify(valueAt(file, path))}`).sort();
  return createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16);
}

/**
 * Whether a node's file, not the cluster, sets this node's backup target. It may name a disk or credentials that no other node
 * has. `takenOver` is the fingerprint of what the cluster was seeded with: a file that matches it defers to the cluster.
 */
export const fileDecidesBackup = (file: ClusterPart, takenOver: string | undefined): boolean =>
  file.backup.to !== undefined && backupFingerprint(file) !== takenOver;

/** The cluster's sections that apply on a node with this file. */
export const appliedSections = (held: readonly ClusterSection[], file: ClusterPart, takenOver: string | undefined) =>
  held.filter((name) => name !== 'backup' || !fileDecidesBackup(file, takenOver));

export function workerReport(
  file: ClusterPart,
  update: SettingsUpdate = { held: [], loadBalancer: file.loadBalancer, builtIns: file.builtIns, ingress: file.ingress },
): SettingsReport {
  const held = appliedSections(update.held, file, update.backupOfFiles);
  const { loadBalancer, backup, builtIns, ingress } = update;
  const api = onlyInFile(file, 'api') as NodeConfig['api'];
  const received: Partial<ClusterPart> = { api, loadBalancer, builtIns, ingress, ...(backup && { backup }) };
  const known = clusterSections.flatMap((name) => {
    const value = held.includes(name) ? received[name] : file[name];
    return value === undefined ? [] : [[name, value]];
  });
  const now = Object.fromEntries(known) as Partial<ClusterPart>;
  return { now, held, unheeded: overriddenKeys(file, { ...file, ...now }) };
}

/**
 * The sections that the leader's file has and the object lacks. History retention stays per node until it is set cluster-wide:
 * one node's small value would delete the others' history.
 */
export function missingSections(file: ClusterPart, spec: Spec): NonNullable<Spec> {
  const missing: Record<string, object> = {};
  for (const path of ownKeys(file)) {
    const [section = ''] = path;
    if (section === 'history' || spec?.[section as ClusterSection] !== undefined) continue;
    // Without a target, the file only gives commands access to the buckets that they name.
    if (section === 'backup' && file.backup.to === undefined) continue;
    setValueAt(missing, path, valueAt(file, path));
  }
  return missing;
}
