/** The supported parts of Kong's CRDs. Source: Kong's documentation, "Custom resources". */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';

export const kongGroup = 'configuration.konghq.com';

/** Configures the plugin named in `plugin`. Its `config` is free-form. */
export interface KongPlugin extends KubeObject {
  plugin?: string;
  config?: unknown;
  disabled?: boolean;
  configFrom?: unknown;
  configPatches?: unknown[];
}

export interface KongConsumer extends KubeObject {
  username?: string;
  /** Secrets of its namespace. */
  credentials?: string[];
}

const resourceOf = <T extends KubeObject>(kind: string, namespaced = true): Resource<T> => ({
  group: kongGroup,
  version: 'v1',
  resource: `${kind.toLowerCase()}s`,
  kind,
  namespaced,
});

export const kongPlugins = resourceOf<KongPlugin>('KongPlugin');
export const kongClusterPlugins = resourceOf<KongPlugin>('KongClusterPlugin', false);
export const kongConsumers = resourceOf<KongConsumer>('KongConsumer');
