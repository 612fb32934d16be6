/** The resources of a namespace, in this API server and in extension API servers. */
import { tryParse } from '../../lib/collections/json.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { badRequest, failure, type Status } from '../../machinery/values/status.ts';
import type { ExtensionServers } from '../context.ts';
import { deleteObject } from '../queue-controller.ts';

/** Both calls reject with StatusError. */
export interface Content {
  resource: Resource;
  list(namespace: string, signal: AbortSignal): Promise<KubeObject[]>;
  delete(object: KubeObject, signal: AbortSignal): Promise<unknown>;
}

export const ownContent = (client: Client, resource: Resource): Content => ({
  resource,
  list: async (namespace, signal) => (await client.list(resource, { namespace, ownershipOnly: true, signal })).items,
  delete: (object, signal) => deleteObject(client, resource, object, { propagationPolicy: 'Background', signal }),
});

/** Further objects are listed when these are gone. */
const pageSize = 500;

/** Any other name would make the path that of the collection or the namespace. */
const isPathSegment = (name = ''): boolean => !['', '.', '..'].includes(name);

export function extensionContent(servers: ExtensionServers, resource: Resource): Content {
  const collection = (namespace = '') =>
    `/apis/${resource.group}/${resource.version}/namespaces/${namespace}/${resource.resource}`;

  async function send(method: string, path: string, body?: object): Promise<unknown> {
    const { code, text } = await servers.send({ method, path, body });
    const response = tryParse(text);
    if (code >= 200 && code < 300) return response;

    const { reason = 'InternalError', message = `its extension API server responded with status ${code}` } = (response ??
      {}) as Partial<Status>;
    throw failure(code, reason, message);
  }

  return {
    resource,
    async list(namespace) {
      const { items } = (await send('GET', `${collection(namespace)}?limit=${pageSize}`)) as { items?: KubeObject[] | null };
      // A server that ignores the namespace in the path could also delete another namespace's object of the same name.
      if (items?.some(({ metadata }) => metadata?.namespace !== namespace || !isPathSegment(metadata.name)))
        throw badRequest('its extension API server lists objects that have no name or are not in this namespace');
      return items ?? [];
    },
    delete: ({ metadata: { name, namespace, uid } }) =>
      send('DELETE', `${collection(namespace)}/${encodeURIComponent(name)}`, {
        apiVersion: 'v1',
        kind: 'DeleteOptions',
        propagationPolicy: 'Background',
        preconditions: { uid },
      }),
  };
}
