/**
 * Applies the KongPlugins of an Ingress, its Service and the cluster. A reference to an unsupported or missing plugin denies all
 * requests. Pure. Source: Kong's documentation, "Plugin precedence", "Consumers".
 */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import { backendName } from '../backend-name.ts';
import { asLine, lineLengthMax } from '../checked.ts';
import { classAnnotation } from '../class-name.ts';
import type { ConsumersSpec } from '../consumers.ts';
import { refusalOf } from '../errors.ts';
import { deniedText } from '../problems.ts';
import { type Draft, draftFor } from '../route-options.ts';
import { fieldsIn, namesIn } from '../values.ts';
import { ignoredKongFields, nameOfPlugin } from './ignored.ts';
import { isMild, settings, unnamedList } from './plugins.ts';
import type { KongConsumer, KongPlugin } from './types.ts';

/** Kong's objects, as a server or controller sees them now. */
export interface KongView {
  plugins: readonly KongPlugin[];
  clusterPlugins: readonly KongPlugin[];
  consumers: readonly KongConsumer[];
  /** The names of all IngressClasses. */
  classes: readonly string[];
}

export const noKong: KongView = { plugins: [], clusterPlugins: [], consumers: [], classes: [] };

export const pluginsOf = ({ metadata }: KubeObject) => namesIn(metadata.annotations?.['konghq.com/plugins']);

const isGlobal = ({ metadata }: KubeObject) => metadata.labels?.global === 'true';

interface OfClass {
  ofAll: KongPlugin[];
  consumers: ConsumersSpec['all'];
}

interface Index {
  /** By `namespace/name`. */
  plugins: Map<string, KongPlugin>;
  clusterPlugins: Map<string, KongPlugin>;
  classes: Set<string>;
  byClass: Map<string | undefined, OfClass>;
}

/** A view never changes, and serves all Ingresses. */
const indexes = new WeakMap<KongView, Index>();

function indexOf(view: KongView): Index {
  const index = indexes.get(view) ?? {
    plugins: new Map(view.plugins.map((one) => [`${one.metadata.namespace}/${one.metadata.name}`, one])),
    clusterPlugins: new Map(view.clusterPlugins.map((one) => [one.metadata.name, one])),
    classes: new Set(view.classes),
    byClass: new Map(),
  };
  indexes.set(view, index);
  return index;
}

/** Objects of a class that does not exist here were migrated from elsewhere, and apply to all classes. */
function countsFor({ metadata }: KubeObject, className: string | undefined, view: KongView): boolean {
  const own = metadata.annotations?.[classAnnotation] ?? '';
  return own === className || !indexOf(view).classes.has(own);
}

/** The global plugins and the consumers of a class. */
function ofClass(className: string | undefined, view: KongView): OfClass {
  const { byClass } = indexOf(view);
  const known = byClass.get(className);
  if (known) return known;

  const ofAll = view.clusterPlugins.filter((one) => isGlobal(one) && countsFor(one, className, view));
  const consumers = view.consumers
    .filter((one) => countsFor(one, className, view))
    // Per-consumer restrictions are not enforced, so consumers that have any are excluded.
    .filter((one) => pluginsOf(one).every((name) => isMild(found(name, one.metadata.namespace, view)?.plugin ?? '')))
    .map(({ metadata, username, credentials = [] }) => ({
      name: asLine((username || metadata.name).replace(/\p{Cc}+/gu, ' ').slice(0, lineLengthMax)),
      namespace: metadata.namespace ?? '',
      secrets: credentials,
    }));
  byClass.set(className, { ofAll, consumers });
  return { ofAll, consumers };
}

/** `draft.plugins` lists the Ingress's plugins, then its Service's. Among plugins of one kind the most specific wins. */
export function applyPlugins(draft: Draft, className: string | undefined, view: KongView): void {
  const { ofAll, consumers } = ofClass(className, view);
  if (draft.plugins.length + ofAll.length === 0) return;
  draft.consumers = { list: unnamedList, all: consumers };
  const known = new Set<string>();
  for (const level of [...draft.plugins.map((names) => names.flatMap((name) => needed(name, draft, view))), ofAll]) {
    const own = level.filter(({ plugin = '', disabled }) => !disabled && !known.has(plugin));
    for (const one of own) {
      const { plugin = '' } = one;
      const problem = known.has(plugin) ? 'is configured more than once' : problemOf(one, draft);
      if (problem) draft.refusals.push(`${nameOfPlugin(one)} cannot be applied: ${plugin} ${problem}`);
      else draft.ignoredFields.push(...ignoredKongFields(one));
      // A global plugin has one count for all Ingresses.
      if (level === ofAll && plugin === 'rate-limiting' && draft.backendOptions.rates?.length === 1)
        draft.backendOptions.limitOwner = backendName(['owner'], ['KongClusterPlugin', one.metadata.name]);
      known.add(plugin);
    }
  }
  nameList(draft, draft.consumers, className);
}

/** One list per class and group selection, shared by its Ingresses. */
function nameList(draft: Draft, consumers: ConsumersSpec, className = ''): void {
  const { login, key } = draft.backendOptions;
  const { groups, denied } = consumers;
  if (!login && !key) {
    if (groups || denied) draft.refusals.push('the acl plugin requires basic-auth or key-auth to identify the consumer');
    draft.consumers = undefined;
    return;
  }
  consumers.list = backendName(['kong', className], { ...(groups && { groups }), ...(denied && { denied }) });
  if (login) login.users = consumers.list;
  if (key) key.list = consumers.list;
}

function needed(name: string, draft: Draft, view: KongView): KongPlugin[] {
  const plugin = found(name, draft.namespace, view);
  if (!plugin) draft.refusals.push(`KongPlugin ${name} does not exist`);
  return plugin ? [plugin] : [];
}

function found(name: string, namespace: string | undefined, view: KongView): KongPlugin | undefined {
  const { plugins, clusterPlugins } = indexOf(view);
  return plugins.get(`${namespace}/${name}`) ?? clusterPlugins.get(name);
}

/** Why routes that use this plugin would deny all requests; at most one sentence. */
export function pluginRefusals(plugin: KongPlugin): string[] {
  const problem = !plugin.disabled && problemOf(plugin, { ...draftFor(''), consumers: { list: unnamedList, all: [] } });
  return problem ? [deniedText(`${nameOfPlugin(plugin)} cannot be applied: ${plugin.plugin} ${problem}`)] : [];
}

function problemOf({ plugin = '', config, configFrom, configPatches }: KongPlugin, draft: Draft): string | undefined {
  const setting = Object.hasOwn(settings, plugin) ? settings[plugin] : undefined;
  if (!setting) return 'is not supported';
  if (configFrom || configPatches?.length) return 'reads its configuration from a Secret, which is not supported';
  return refusalOf(() => setting(draft.budget.spend(fieldsIn(config)), draft));
}
