/** Reads the Secrets and ConfigMaps that Gateways need. They are polled, since a watch would make the leader cache all of them. */
import type { Client } from '../machinery/client/client.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import * as r from '../machinery/resources/resources.ts';
import { ifFound } from '../machinery/values/status.ts';
import { gatewayReferences } from '../routing/gateway/references.ts';
import type { GatewayView } from '../routing/gateway/view.ts';

/** `needsPolling`: whether there are any. */
export async function readGatewayReferences(
  client: Client,
  view: Parameters<typeof gatewayReferences>[0],
  signal: AbortSignal,
): Promise<Pick<GatewayView, 'secret' | 'configMap'> & { needsPolling: boolean }> {
  async function read<T extends KubeObject>(resource: r.Resource<T>, keys: ReadonlySet<string>) {
    const found = new Map<string, T | undefined>();
    for (const key of keys) {
      const [namespace = '', name = ''] = key.split('/');
      found.set(key, await ifFound(client.get(resource, name, { namespace, signal })));
    }
    return (namespace: string, name: string) => found.get(`${namespace}/${name}`);
  }

  const { secrets, configMaps } = gatewayReferences(view);
  return {
    secret: await read(r.secrets, secrets),
    configMap: await read(r.configMaps, configMaps),
    needsPolling: secrets.size + configMaps.size > 0,
  };
}
